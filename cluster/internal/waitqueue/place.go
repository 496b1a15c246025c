package waitqueue

import (
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// A place is the rank of a client that is not in the queue, but may return with its ticket: it has been
// absent for ExpireAfter, it was served and may never get to use its claim, or its wait ended with a
// response that it may not have received. A place reserves nothing and does not count towards the limits
// of the queue.
type place struct {
	ticket Ticket
	// origin is the id of an earlier ticket, which the client has if a response was lost.
	origin  tree.UUID
	owner   ticketOwner
	expires time.Time
	// consumer is the leased claim that the client got, if it was served.
	consumer tree.UUID
	// unserved is set if the wait ended without a claim.
	unserved bool
	// departed is set if the client stopped waiting before it learned of its claim.
	departed bool
	// refusal is the client's latest, if it has refused a claim.
	refusal *refusal
	// poll is kept from the waiting claim, because a copy of its last request can still arrive.
	poll poll
	// item describes the claim of a client that is absent, so that it can be canceled. It is nil for other places.
	item *Item
	// queued is kept from the waiting claim of a client that is absent.
	queued bool
}

// A ticketOwner is who may use a ticket: the claim's user, in any project, or else its project.
// The caller who got the ticket may use it too, because the user of an administrator's claims changes with an upgrade.
type ticketOwner struct{ project, user, caller string }

// is reports whether a call may use the owner's tickets.
func (o ticketOwner) is(c *call) bool {
	sameCaller := o.caller != "" && o.caller == c.User
	o.caller = ""
	return sameCaller || o == ownerOfClaim(c.Claim)
}

func (w *waitingClaim) owner() ticketOwner {
	o := ownerOfClaim(w.entry.Claim())
	o.caller = w.caller
	return o
}

func ownerOf(project, user string) ticketOwner {
	if user != "" {
		return ticketOwner{user: user}
	}
	return ticketOwner{project: project}
}

func ownerOfClaim(c *scheduler.Claim) ticketOwner { return ownerOf(c.Project(), c.User()) }

// places holds at most maxPlaces. The zero value is ready for use.
type places struct {
	byTicket   map[tree.UUID]*place // keyed by both the ticket's id and the origin
	byConsumer map[tree.UUID]*place
	unserved   int // the number of such places
}

func (ps *places) add(p *place) {
	if ps.byTicket == nil {
		ps.byTicket, ps.byConsumer = map[tree.UUID]*place{}, map[tree.UUID]*place{}
	}
	if !ps.hasRoomFor(p) {
		return
	}
	if p.unserved {
		ps.unserved++
	}
	ps.byTicket[p.ticket.ID] = p
	if !p.origin.IsZero() && ps.byTicket[p.origin] == nil {
		ps.byTicket[p.origin] = p
	}
	if !p.consumer.IsZero() {
		ps.byConsumer[p.consumer] = p
	}
}

// hasRoomFor reports whether p is within the limits. Waits that have ended get only a share, so that they
// cannot displace clients that still wait.
func (ps *places) hasRoomFor(p *place) bool {
	switch {
	case len(ps.byTicket) >= 2*maxPlaces:
		return false
	case p.unserved:
		return ps.unserved < maxUnservedPlaces
	case !p.consumer.IsZero():
		return len(ps.byConsumer) < maxPlaces/2
	}
	return true
}

// remove forgets a place that add has stored.
func (ps *places) remove(p *place) {
	if p.unserved {
		ps.unserved--
	}
	for _, id := range [...]tree.UUID{p.ticket.ID, p.origin} {
		if ps.byTicket[id] == p {
			delete(ps.byTicket, id)
		}
	}
	if ps.byConsumer[p.consumer] == p {
		delete(ps.byConsumer, p.consumer)
	}
}

// find returns the place of the absent client whose claim has an Item.ID, or nil. Of several it returns the latest.
func (ps *places) find(id string) (found *place) {
	for _, p := range ps.byTicket {
		if p.item != nil && p.item.ID == id && (found == nil || p.expires.After(found.expires)) {
			found = p
		}
	}
	return found
}

// expire forgets the places to which nobody can return.
func (ps *places) expire(s *tree.State, now time.Time) {
	for _, p := range ps.byTicket {
		if now.After(p.expires) || (!p.open(s) && !hasHold(s, p.consumer)) {
			ps.remove(p)
		}
	}
}

// open reports whether the client may return now. One that was served may if it has refused its claim,
// if it has departed and released the claim, or if the lease ran out, as it does when the response is lost.
func (p *place) open(s *tree.State) bool {
	if p.consumer.IsZero() || (p.refusal != nil && p.refusal.consumer == p.consumer) {
		return true
	}
	_, expired := s.ExpiredClaim(p.consumer)
	return expired || (p.departed && !hasHold(s, p.consumer))
}

// openTo reports whether a call may return to the place now. It returns false for a nil place.
func (p *place) openTo(c *call, s *tree.State) bool {
	return p != nil && p.owner.is(c) && p.open(s)
}

// place returns the rank of a waiting claim that is leaving the queue.
func (w *waitingClaim) place() *place {
	return &place{ticket: w.ticket, origin: w.origin, owner: w.owner(), expires: time.Now().Add(KeepPlaceFor), refusal: w.refusal, poll: w.poll}
}

// keepAbsentPlace remembers the rank of a waiting claim that has been absent for ExpireAfter.
func (q *Queue) keepAbsentPlace(w *waitingClaim) {
	p := w.place()
	p.item, p.queued = new(w.summary()), w.queued
	p.item.Command = "" // it may be long, and there are many places
	q.past.places.add(p)
}

// keepServedPlace remembers the rank of a waiting claim that was granted with a lease.
func (q *Queue) keepServedPlace(w *waitingClaim) {
	if choice := w.entry.Claim().Choice(); choice.Lease != 0 && len(choice.Consumers) == 1 {
		p := w.place()
		p.consumer = choice.Consumers[0].Consumer
		q.past.places.add(p)
	}
}

// keepUnservedPlace remembers the rank of a waiting claim that has ended without a grant. A client that missed the
// response repeats its request. The request is evaluated afresh, so the client either learns why its wait is over, or
// waits on with its rank.
func (q *Queue) keepUnservedPlace(w *waitingClaim) {
	p := w.place()
	p.unserved = true
	q.past.places.add(p)
}
