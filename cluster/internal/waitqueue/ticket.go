package waitqueue

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
)

// Ticket is a place in the queue. The earlier ticket is served first.
type Ticket struct {
	// Since is the cluster's time when the client arrived.
	Since tree.Time `json:"Since"`
	// ID identifies the place. Until a leader has issued one, it is the client's request id.
	ID tree.UUID `json:"ID"`
}

// String formats the ticket for clients.
func (t Ticket) String() string { return strconv.FormatInt(int64(t.Since), 10) + "-" + t.ID.String() }

// ParseTicket parses the result of [Ticket.String].
func ParseTicket(text string) (Ticket, error) {
	since, id, _ := strings.Cut(text, "-")
	n, err := strconv.ParseInt(since, 10, 64)
	u, ok := tree.ParseUUID(id)
	if err != nil || n < 0 || !ok {
		return Ticket{}, fmt.Errorf("%q is no ticket of an earlier answer", text[:min(len(text), 80)])
	}
	return Ticket{tree.Time(n), u}, nil
}

func (t Ticket) compare(o Ticket) int {
	return cmp.Or(cmp.Compare(t.Since, o.Since), bytes.Compare(t.ID[:], o.ID[:]))
}

// Cause is what a claim waits for.
type Cause string

// The causes.
const (
	ForTurn  Cause = "turn"  // the claim has not been evaluated yet, or is about to be served
	ForRoom  Cause = "room"  // other claims have to end
	ForLimit Cause = "limit" // the project has to hold less, or get a higher limit
	// Canceled is final: somebody took the claim out of the queue.
	Canceled Cause = "canceled"
)

// Waiting is the response to a request whose claim still waits. Its JSON is part of the peer
// protocol.
type Waiting struct {
	Ticket string `json:"Ticket"`
	// Ahead is the number of earlier claims that may compete for the same resources.
	Ahead int   `json:"Ahead"`
	Cause Cause `json:"Cause"`
	// Machine is a machine that is reserved for the claim, or zero.
	Machine tree.UUID `json:"Machine"`
	// Limit is the project's limit, if Cause is ForLimit.
	Limit *tree.BeyondLimit `json:"Limit"`
	// CanceledBy is the user who canceled the claim, if known.
	CanceledBy string `json:"CanceledBy,omitzero"`
}
