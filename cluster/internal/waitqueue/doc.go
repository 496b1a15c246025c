// Package waitqueue is the leader's queue of claims that wait for room.
//
// The queue is in memory and lasts for one term. A client polls: each request stays open for at
// most [PollTimeout], and ends with the claim or with a [Waiting] response, whose [Ticket] keeps
// the client's place. A new leader rebuilds the order from the tickets.
//
// This package is the protocol. Package scheduler decides whose turn it is: the [Queue] gives it the
// state, the time and the waiting claims that count, and paces its work. One goroutine owns every waiting claim: requests,
// timeouts, cancellations and commit results all reach it as messages. A waiting claim is always in one state, and
// moves only along the transitions in state.go.
//
// Each request replaces all that the queue knows of its claim, so nothing depends on what the cluster or the
// client supported when the wait began.
//
// Claims that do not wait, such as Placement's, bypass the queue and its reservations, unless
// the caller checks them with [Queue.Admit].
//
// What people are told of the future comes from one forecast; see forecast.go.
//
// # Places
//
// A client that is absent for [ExpireAfter] leaves the queue, and reserves nothing. Its ticket keeps
// its rank for [KeepPlaceFor]. For as long, a new leader believes the arrival times in tickets
// from before its term, once each, if they are signed with the cluster's [fsm.TicketKey].
//
// A client that gives up calls [Queue.Depart], and leaves at once with its rank. A closed connection alone
// does not mean that, because its client may be about to reconnect.
//
// The queue never knows whether a response has arrived, so no final response alone costs a rank. A
// granted claim and a cancellation are repeated to a client that asks again. After any other end of
// a wait, such as a rejection, the ticket keeps its rank for [KeepPlaceFor]. A claim that is rejected
// on arrival has not waited, and leaves nothing behind.
//
// An absent client can be canceled too: by the ID of its claim while the queue has its place, and with all of
// its person's claims even if it has not; see [Queue.CancelAll].
//
// A client that can't use a device of its new claim calls [Queue.Refuse], releases the claim and
// returns with its rank. The device is withheld from all waiting claims until the client reports
// it free, its host's agent cordons it, or two heartbeats have passed. CPUs and memory are also offered
// again once the job that uses them has its claim back. What a released job may still use is withheld
// too; see occupied.go.
//
// # Elections
//
// A new leader waits [RebuildFor] for clients to return, unless the log says that the queue was empty; see
// [fsm.View.QueueEmpty]. The leader writes that the queue is in use as soon as a claim has to wait or
// is refused, and responds to those clients only when the entry is committed. A claim that fits
// causes no entry, even if a new leader first issues a ticket for it. The leader writes that the
// queue is empty after two seconds without a waiting claim, an absent client's place, a refusal, or a pause of its own.
//
// # At most one claim per wait
//
// The state machine executes a request id once, but a client takes a new id after each Waiting
// response. So the queue never executes a request to which it, or an earlier leader, may have
// given that response, however late a duplicate arrives; see [Queue.executable].
//
// # Known limits
//
//   - Only the leader remembers the cancellation of an absent client, so an election undoes it. A submitted job's
//     cancellation is stored.
//   - A new leader can't cancel a claim by its ID until the client has returned. The ID changes if the client has neither
//     a ticket nor a job ID.
//   - While a new leader waits for clients to return, it serves only those whose wait would end,
//     and claims for locks alone. So the waiters for a lock may change order at an election.
//   - A client that was killed looks like one that is cut off. So for [KeepPlaceFor], it makes the next leader wait.
//   - If the leader fails between a claim's arrival in an empty queue and the commit of the entry that says so, the next leader
//     does not wait for the claim's client, which has no ticket yet. Nor does it wait for a client whose wait has ended,
//     although that client's ticket keeps its rank.
//   - A claim that waits for a lock makes the next leader wait too, although that leader serves locks at once.
//   - If a client's clock is ahead, the id of its first request may seem to be from the next leader's term. That leader
//     executes a copy of the request that arrives after the time in the id, so the wait can make a second claim.
//   - On a farm of over 10,000 providers, a round for claims that may use any machine takes over 100 ms, and the throttle spaces
//     such rounds by up to a second. A refusal waits for the next one, and so does a claim if another claim waits for the same class,
//     even in another pool.
//   - The queue does not wait for a released job that ran with --claim, so the next job may have to refuse its GPU.
//   - While an agent reports a job without a claim, any request that names the job's process or login can claim its
//     resources ahead of the queue. The job's locks still protect them.
package waitqueue
