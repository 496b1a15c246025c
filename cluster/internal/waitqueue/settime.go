package waitqueue

import (
	"slices"

	"github.com/treenode/treenode/fsm"
)

// redateArrivals moves arrivals that lie in the future, because the cluster time was set back, to the
// present. Their order stays the same. Otherwise all later arrivals would have to be dated after them,
// and the next leader would not trust their tickets. signAgain repairs their signatures.
func (q *Queue) redateArrivals() {
	now := q.config.Now()
	if q.lastArrival <= now+fsm.TimeTolerance {
		return
	}
	var future []*Ticket
	for e := range q.waiters {
		future = append(future, &e.ticket)
	}
	for id, p := range q.places.byTicket {
		if id == p.ticket.ID {
			future = append(future, &p.ticket)
		}
	}
	future = slices.DeleteFunc(future, func(t *Ticket) bool { return t.Since <= now })
	slices.SortFunc(future, func(a, b *Ticket) int { return a.compare(*b) })
	q.lastArrival = now
	for _, t := range future {
		q.lastArrival++
		t.Since = q.lastArrival
	}
	clear(q.arrivals)
	for e := range q.waiters {
		q.arrivals[e.ticket.Since] = true
	}
}

// signAgain replaces a waiter's ticket if the next leader would not trust it, because it was redated or is
// older than the cluster's key. The client must have the present ticket, which stays valid until the waiter
// leaves, in case the response with the new one is lost.
func (q *Queue) signAgain(w *waiter) {
	old, key := w.entry.ticket, q.config.View().TicketKey()
	if old.signedWith(key) {
		return
	}
	if q.byTicket[w.origin] == w {
		delete(q.byTicket, w.origin)
	}
	if q.trustsTickets() && old.Since < q.startedAt {
		q.voided[w.origin] = true
	}
	q.scheduler.setTicket(w.entry, newTicket(key, old.Since))
	w.origin, q.byTicket[w.entry.ticket.ID] = old.ID, w
}
