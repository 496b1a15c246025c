package waitqueue

import (
	"cmp"
	"context"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Departure reports that a client has stopped waiting. Its JSON is part of the peer protocol.
type Departure struct {
	// RequestID and Ticket are those of the client's last request. A first request has no valid ticket.
	RequestID tree.UUID `json:"RequestID"`
	Ticket    string    `json:"Ticket,omitzero"`
	// NoWait is as in that Request.
	NoWait bool `json:"NoWait,omitzero"`
	// Caller is the authenticated user, if any. Other users' claims are not affected.
	Caller string `json:"Caller,omitzero"`
}

// Depart takes a claim out of the queue, so that it reserves nothing. Unlike after Cancel, its ticket keeps its
// rank. If the claim is already proposed, Depart waits for the result, so that the caller can then read it. A
// departure can be repeated. One that arrives after the client has returned costs that client one more poll.
func (q *Queue) Depart(ctx context.Context, d Departure) error {
	for {
		completed, err := query(ctx, q, func() (<-chan struct{}, error) { return q.depart(d), nil })
		if err != nil || completed == nil {
			return err
		}
		if _, err := receive(ctx, q, completed); err != nil {
			return err
		}
	}
}

// depart returns nil, or a channel that is closed when it must be called again.
func (q *Queue) depart(d Departure) <-chan struct{} {
	ticketID := d.RequestID
	if ticket, err := ParseTicket(d.Ticket); err == nil {
		ticketID = ticket.ID
	}
	w := cmp.Or(q.waiting.byRequest[d.RequestID], q.waiting.byTicket[ticketID])
	if w != nil && w.caller != d.Caller && w.request.User != d.Caller {
		return nil
	}
	// The departure may have overtaken the request. One that does not wait reserves nothing, and must stay
	// executable, because its retry would take a Waiting response for a rejection.
	if !d.NoWait {
		q.past.spent.add(d.RequestID)
	}
	switch {
	case w == nil:
		q.markDeparted(ticketID, d.Caller)
	case w.state == proposed:
		return w.completed
	case !w.request.NoWait:
		if w.state == polling {
			q.respondWaiting(w)
		}
		w.poll = poll{} // a retry with the same id gets its whole timeout
		w.waited = true
		q.finish(w, response{})
	}
	return nil
}

// markDeparted lets a client that was served too late return to its place, once it has released the claim. As with a
// refusal, the claim must be new.
func (q *Queue) markDeparted(ticketID tree.UUID, caller string) {
	p := q.past.places.byTicket[ticketID]
	if p != nil && p.owner.caller == caller && time.Until(p.expires) > KeepPlaceFor-refuseWithin {
		p.departed = true
	}
}
