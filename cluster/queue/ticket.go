package queue

import (
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm/tree"
)

// These types are not aliases of the scheduler's, because released types must stay in their package.

// Ticket is a position in the queue. The earlier ticket is served first.
//
// Deprecated: No node uses a [Queue].
type Ticket struct {
	// Since is the cluster's time when the client arrived.
	Since tree.Time
	// ID distinguishes tickets with the same Since.
	ID tree.UUID
}

// String formats the ticket for clients.
func (t Ticket) String() string { return waitqueue.Ticket(t).String() }

// ParseTicket parses the result of Ticket.String.
//
// Deprecated: No node uses a [Queue].
func ParseTicket(text string) (Ticket, error) {
	t, err := waitqueue.ParseTicket(text)
	return Ticket(t), err
}

// Cause is what a claim waits for.
type Cause string

// The causes.
const (
	ForTurn  = Cause(waitqueue.ForTurn)  // the claim has not been evaluated yet, or is about to be served
	ForRoom  = Cause(waitqueue.ForRoom)  // other claims have to end
	ForLimit = Cause(waitqueue.ForLimit) // the project has to hold less, or get a higher limit
	// Canceled is final: somebody took the claim out of a node's queue.
	Canceled = Cause(waitqueue.Canceled)
)

// Waiting is the response to a request whose claim still waits.
type Waiting struct {
	Ticket string
	// Ahead is the number of earlier claims that may compete for the same resources.
	Ahead int
	Cause Cause
	// Machine is a machine that is reserved for the claim, or zero.
	Machine tree.UUID
	// Limit is the project's limit, if Cause is ForLimit.
	Limit *tree.BeyondLimit
	// CanceledBy is the user who canceled the claim, if known.
	CanceledBy string
	// Withheld, if not nil, is a device that the claim could get if it had not been refused.
	Withheld *Withheld
	// Incomplete is set while a new leader waits for the clients of the queue to return. Ahead may then be too low.
	Incomplete bool
	Outlook
}

// Outlook says more about a wait than its Cause.
type Outlook = waitqueue.Outlook

// Withheld is a device that the queue gives to nobody, because a job had to refuse it.
type Withheld = waitqueue.Withheld
