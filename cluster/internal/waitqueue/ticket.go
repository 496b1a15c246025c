package waitqueue

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Ticket is a place in the queue. The earlier ticket is served first; in the fair order, only among
// claims of users with the same recent GPU time.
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
		return Ticket{}, fmt.Errorf("%q is not a valid ticket: use the ticket from an earlier response, or omit it", text[:min(len(text), 80)])
	}
	return Ticket{tree.Time(n), u}, nil
}

// signatureBytes is how much of a ticket's ID is its signature. The rest is random.
const signatureBytes = 8

// newTicket returns a signed ticket for an arrival time.
func newTicket(key fsm.TicketKey, since tree.Time) Ticket {
	t := Ticket{Since: since}
	_, _ = rand.Read(t.ID[signatureBytes:]) // it never fails
	copy(t.ID[:], t.signature(key))
	return t
}

func (t Ticket) signature(key fsm.TicketKey) []byte {
	mac := hmac.New(sha256.New, key.Secret[:])
	mac.Write(strconv.AppendInt(slices.Clone(t.ID[signatureBytes:]), int64(t.Since), 10))
	return mac.Sum(nil)[:signatureBytes]
}

// signedWith reports whether a leader with the key has issued the ticket.
func (t Ticket) signedWith(key fsm.TicketKey) bool {
	return hmac.Equal(t.ID[:signatureBytes], t.signature(key))
}

func (t Ticket) arrival() scheduler.Arrival { return scheduler.Arrival(t) }

// Cause is what a claim waits for.
type Cause string

// The causes.
const (
	ForTurn  = Cause(scheduler.ForTurn)  // the claim has not been evaluated yet, or is about to be served
	ForRoom  = Cause(scheduler.ForRoom)  // other claims have to end
	ForLimit = Cause(scheduler.ForLimit) // the project has to hold less, or get a higher limit
	// Canceled is final: somebody took the claim out of the queue.
	Canceled Cause = "canceled"
)

// Waiting is the response to a request whose claim still waits. Its JSON is part of the peer
// protocol.
type Waiting struct {
	Ticket string `json:"Ticket"`
	// Ahead is the number of claims before this one that may compete for the same resources.
	Ahead int `json:"Ahead"`
	// MayPass is how many of them it may soon pass, because claims end early or users take turns.
	MayPass int   `json:"MayPass,omitzero"`
	Cause   Cause `json:"Cause"`
	// Machine is a machine that is reserved for the claim, or zero.
	Machine tree.UUID `json:"Machine"`
	// Limit is the project's limit, if Cause is ForLimit.
	Limit *tree.BeyondLimit `json:"Limit"`
	// Withheld is a device that the claim could get if it had not been refused, or nil.
	Withheld *Withheld `json:"Withheld,omitzero"`
	// CanceledBy is the user who canceled the claim, if known.
	CanceledBy string `json:"CanceledBy,omitzero"`
	// Incomplete is set while a new leader waits for the clients of the queue to return. Ahead may then be too low.
	Incomplete bool `json:"Incomplete,omitzero"`
	Outlook
}

// Outlook says more about a wait than its Cause. Its JSON is part of the peer protocol.
type Outlook struct {
	// Reserved is set if enough is free for the claim, or left of its limit, but kept for claims before it.
	Reserved bool `json:"Reserved,omitzero"`
	// AboveLimit is as in scheduler.Explanation.
	AboveLimit bool `json:"AboveLimit,omitzero"`
	// Obstacle is a provider that must return to service before the claim can fit, or zero.
	Obstacle tree.UUID `json:"Obstacle,omitzero"`
	// PoolsClosed is as in scheduler.Explanation.
	PoolsClosed bool `json:"PoolsClosed,omitzero"`
	// Planned and KeptFor are as in scheduler.Explanation. KeptFor is an Item.ID.
	Planned tree.UUID `json:"Planned,omitzero"`
	KeptFor string    `json:"KeptFor,omitzero"`
	// Start is when the claim starts if nobody arrives, extends or ends early, or 0 if that is not known.
	Start tree.Time `json:"Start,omitzero"`
	// FitsFor is the longest duration, in seconds, with which the claim would start now, or 0.
	FitsFor int64 `json:"FitsFor,omitzero"`
}
