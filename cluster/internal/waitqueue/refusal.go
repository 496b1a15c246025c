package waitqueue

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// Refusal reports that the holder of a new claim can't use some of its devices, or that it can after
// all. Its JSON is part of the peer protocol.
type Refusal struct {
	Consumer tree.UUID `json:"Consumer"`
	// Project and User, if set, must be those of the claim.
	Project string `json:"Project,omitzero"`
	User    string `json:"User,omitzero"`
	// Ticket is the holder's last, if it has one. It matters if an earlier leader served the claim.
	Ticket  string      `json:"Ticket,omitzero"`
	Devices []Withheld  `json:"Devices,omitzero"`
	Free    []tree.UUID `json:"Free,omitzero"`
}

// Withheld is a device that the queue gives to nobody. Its JSON is part of the peer protocol.
type Withheld struct {
	Provider tree.UUID `json:"Provider"`
	Reason   string    `json:"Reason"`
}

// A refusal is a claim that its holder gives back in order to wait again.
type refusal struct {
	consumer      tree.UUID
	project, user string
	allocations   []tree.AllocationOf
	// reservedUntil is how long the allocations stay reserved for the holder. Later refusals of the
	// same wait do not extend it.
	reservedUntil time.Time
	// returnBy is how long they are hidden from everybody, until the holder is back in the queue.
	returnBy time.Time
}

// A withholding is a refused device.
type withholding struct {
	by      *refusal
	reason  string
	expires time.Time
}

// Refuse withholds devices from all waiting claims, or stops doing so. It returns the ticket with which
// the holder gets its place back once it has released the claim.
func (q *Queue) Refuse(ctx context.Context, r Refusal) (ticket string, err error) {
	if stopped := q.do(ctx, func() {
		q.dirty = true
		for _, id := range r.Free {
			if w := q.withheld[id]; w != nil && w.by.consumer == r.Consumer && r.allows(w.by) {
				delete(q.withheld, id)
			}
		}
		if len(r.Free) == 0 {
			ticket, err = q.refuse(r)
		}
	}); stopped != nil {
		return "", stopped
	}
	return ticket, err
}

func (r *Refusal) allows(of *refusal) bool {
	return (r.Project == "" || r.Project == of.project) && (r.User == "" || r.User == of.user)
}

func (q *Queue) refuse(r Refusal) (ticket string, _ error) {
	s, now := q.config.View().Tree, time.Now()
	refused, started := refusalOf(s, r.Consumer, q.config.Now())
	if refused == nil || !r.allows(refused) {
		return "", errs.New(errs.Forbidden, nil, "cannot hand claim %s back to the queue: it must be your own claim, have a lease, and have been granted recently", r.Consumer)
	}
	p := q.places.byConsumer[r.Consumer]
	if p == nil {
		if earlier, err := ParseTicket(r.Ticket); err == nil && q.trusts(earlier) {
			started, q.voided[earlier.ID] = earlier.Since, true
		}
		p = &place{ticket: newTicket(q.config.View().TicketKey(), started), owner: ownerOf(refused.project, refused.user), consumer: r.Consumer}
		q.places.add(p)
	}
	refused.reservedUntil, refused.returnBy = now.Add(refusedReservationFor), now.Add(PollTimeout)
	if p.refusal != nil {
		refused.reservedUntil = p.refusal.reservedUntil
	}
	p.refusal, p.expires = refused, now.Add(KeepPlaceFor)
	if len(q.returning) < maxWithheld {
		q.returning[r.Consumer] = refused
	}
	for _, d := range r.Devices {
		provider, exists := s.Find(tree.ByUUID(d.Provider))
		claimed := slices.ContainsFunc(refused.allocations, func(a tree.AllocationOf) bool { return a.Provider.UUID == d.Provider })
		if exists && claimed && len(q.withheld) < maxWithheld {
			q.withheld[d.Provider] = &withholding{refused, d.Reason, now.Add(withholdFor(provider))}
		}
	}
	return p.ticket.String(), nil
}

// refusalOf describes a leased claim that is new, or whose lease ran out soon after its start. It
// returns nil for any other.
func refusalOf(s *tree.State, consumer tree.UUID, now tree.Time) (_ *refusal, started tree.Time) {
	if r, ok := s.ExpiredClaim(consumer); ok && int64(now-r.Started) <= KeepPlaceFor.Microseconds() {
		return &refusal{consumer: consumer, project: r.Project, user: r.User, allocations: r.Allocations}, r.Started
	}
	c, _ := s.FindConsumer(consumer)
	if hold, _ := s.HoldOf(consumer); hold.Lease == 0 || int64(now-c.CreatedAt()) > refuseWithin.Microseconds() {
		return nil, 0
	}
	return &refusal{consumer: consumer, project: c.Project(), user: c.User(), allocations: allocationsOf(c)}, c.CreatedAt()
}

// withholdFor returns how long a refusal lasts: two heartbeats of the device's agent, in which the agent
// can confirm it with a cordon.
func withholdFor(p tree.Provider) time.Duration {
	for ok := true; ok; p, ok = p.Parent() {
		if pulse, has := p.Pulse(); has {
			return min(2*time.Duration(pulse.Every)*time.Second, refusedReservationFor)
		}
	}
	return unwatchedRefusalFor
}

// stopWatching shortens the refusals of a waiter that leaves the queue, because nobody will report that
// the devices are free. If they are not, the next in line refuses them.
func (q *Queue) stopWatching(r *refusal) {
	if r == nil {
		return
	}
	soon := time.Now().Add(unwatchedRefusalFor)
	for _, a := range r.allocations {
		if w := q.withheld[a.Provider.UUID]; w != nil && w.by == r && w.expires.After(soon) {
			w.expires = soon
		}
	}
}

// expireRefusals ends the refusals that have lapsed, and those that a cordon has replaced.
func (q *Queue) expireRefusals(s *tree.State, now time.Time) {
	maps.DeleteFunc(q.returning, func(_ tree.UUID, r *refusal) bool { return !now.Before(r.returnBy) })
	maps.DeleteFunc(q.withheld, func(id tree.UUID, w *withholding) bool {
		p, exists := s.Find(tree.ByUUID(id))
		return !exists || p.Cordon() != nil || !now.Before(w.expires)
	})
}

// refusedAmounts returns what no waiting claim may get because of refusals.
func (q *Queue) refusedAmounts(s *tree.State) (all []amount) {
	for _, r := range q.returning {
		if hasHold(s, r.consumer) { // the state still counts it
			continue
		}
		for _, a := range r.allocations {
			all = append(all, amount{a.Provider.UUID, a.Class, a.Amount})
		}
	}
	for id, w := range q.withheld {
		for _, a := range w.by.allocations {
			if a.Provider.UUID == id {
				all = append(all, amount{id, a.Class, math.MaxInt64})
			}
		}
	}
	return all
}

// refusedShares returns the parts of limits that are kept for holders who have given back a claim, and are
// not in the queue again yet.
func (q *Queue) refusedShares(s *tree.State) map[limitKey]int64 {
	if len(q.returning) == 0 {
		return nil
	}
	shares := map[limitKey]int64{}
	for _, r := range q.returning {
		if hasHold(s, r.consumer) { // the state still counts it
			continue
		}
		for _, a := range r.allocations {
			shares[limitKey{project: r.project, class: a.Class}] += a.Amount
			if r.user != "" {
				shares[limitKey{user: r.user, class: a.Class}] += a.Amount
			}
		}
	}
	return shares
}

// withheldFrom returns a withheld device that a claim might otherwise get, or nil.
func (q *Queue) withheldFrom(c *Claim) *Withheld {
	s, below := q.config.View().Tree, c.below()
	for _, w := range q.allWithheld() {
		p, ok := s.Find(tree.ByUUID(w.Provider))
		ok = ok && c.wantsClassOf(p)
		for ok && !below.IsZero() && p.UUID() != below {
			p, ok = p.Parent()
		}
		if ok {
			return &w
		}
	}
	return nil
}

func (c *Claim) wantsClassOf(p tree.Provider) bool {
	for _, res := range c.amounts {
		if p.HasClass(res.Class) {
			return true
		}
	}
	return false
}

func (q *Queue) allWithheld() (all []Withheld) {
	for id, w := range q.withheld {
		all = append(all, Withheld{id, w.reason})
	}
	slices.SortFunc(all, func(a, b Withheld) int { return bytes.Compare(a.Provider[:], b.Provider[:]) })
	return all
}

// Withheld returns the devices that the queue gives to nobody.
func (q *Queue) Withheld(ctx context.Context) (all []Withheld, err error) {
	err = q.do(ctx, func() { all = q.allWithheld() })
	return all, err
}
