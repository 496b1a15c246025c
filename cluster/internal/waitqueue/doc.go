// Package waitqueue is the leader's queue of claims that wait for room.
//
// The queue is in memory and lasts for one term. A client polls: each request stays open for at
// most [PollTimeout], and ends with the claim or with a [Waiting] response, whose [Ticket] keeps
// the client's place. A new leader rebuilds the order from the tickets.
//
// A [Scheduler] decides whose turn it is, given a state. It has no goroutine and no lock. A
// [Queue] runs a Scheduler on one goroutine, which owns every waiter: requests, timeouts,
// cancellations and commit results all reach it as messages.
//
// # Order
//
//   - Claims for the same resources are served in the order of their tickets.
//   - The first claim of each shape that finds no room reserves the machines that it needs, if
//     the claims in its way end by themselves. Later claims cannot take what is reserved.
//   - A later claim cannot use the part of a project's or user's limit that an earlier one needs.
//     A claim that its limit blocks reserves no machine.
//   - A claim that would not fit even on idle machines is rejected.
//
// Claims that do not wait, such as Placement's, bypass the queue and its reservations, unless
// the caller checks them with [Queue.Admit].
//
// # At most one claim per wait
//
// The state machine executes a request id once, but a client takes a new id after each Waiting
// response. So the queue never executes a request to which it, or an earlier leader, may have
// given that response, however late a duplicate arrives; see [Queue.executable].
package waitqueue
