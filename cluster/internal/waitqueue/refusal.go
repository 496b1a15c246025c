package waitqueue

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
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
	scheduler.Refused
	// reservedUntil is how long the allocations stay reserved for the holder. Later refusals of the
	// same wait do not extend it.
	reservedUntil time.Time
	// returnBy is how long they are hidden from everybody, until the holder is back in the queue.
	returnBy time.Time
	// obsolete is set once the state has a claim for what the holder found in use. An ordinary reservation then
	// serves the holder better.
	obsolete bool
}

// refusals are those that keep resources from all waiters.
type refusals struct {
	// withheld holds the refused devices by provider.
	withheld map[tree.UUID]*withholding
	// returning holds, by consumer, the refused claims whose holder is not back in the queue yet.
	returning map[tree.UUID]*refusal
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
		q.rounds.dirty = true
		for _, id := range r.Free {
			if w := q.refusals.withheld[id]; w != nil && w.by.Consumer == r.Consumer && r.allows(w.by) {
				delete(q.refusals.withheld, id)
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
	return (r.Project == "" || r.Project == of.Project) && (r.User == "" || r.User == of.User)
}

func (q *Queue) refuse(r Refusal) (ticket string, _ error) {
	s, now := q.config.View().Tree, time.Now()
	refused, started := refusalOf(s, r.Consumer, q.config.Now())
	if refused == nil || !r.allows(refused) {
		return "", errs.New(errs.Forbidden, nil, "cannot hand claim %s back to the queue: it must be your own claim, have a lease, and have been granted recently", r.Consumer)
	}
	p := q.past.places.byConsumer[r.Consumer]
	if p == nil {
		if earlier, err := ParseTicket(r.Ticket); err == nil && q.trusts(earlier) {
			started, q.past.voided[earlier.ID] = earlier.Since, true
		}
		p = &place{ticket: newTicket(q.config.View().TicketKey(), started), owner: ownerOf(refused.Project, refused.User), consumer: r.Consumer}
		q.past.places.add(p)
	}
	refused.reservedUntil, refused.returnBy = now.Add(refusedReservationFor), now.Add(PollTimeout)
	if p.refusal != nil {
		refused.reservedUntil = p.refusal.reservedUntil
	}
	p.refusal, p.expires = refused, now.Add(KeepPlaceFor)
	if len(q.refusals.returning) < maxWithheld {
		q.refusals.returning[r.Consumer] = refused
	}
	for _, d := range r.Devices {
		provider, exists := s.Find(tree.ByUUID(d.Provider))
		claimed := slices.ContainsFunc(refused.Allocations, func(a tree.AllocationOf) bool { return a.Provider.UUID == d.Provider })
		if exists && claimed && len(q.refusals.withheld) < maxWithheld {
			q.refusals.withheld[d.Provider] = &withholding{refused, d.Reason, now.Add(withholdFor(provider))}
		}
	}
	return p.ticket.String(), nil
}

// refusalOf describes a leased claim that is new, or whose lease ran out soon after its start. It
// returns nil for any other.
func refusalOf(s *tree.State, consumer tree.UUID, now tree.Time) (_ *refusal, started tree.Time) {
	if r, ok := s.ExpiredClaim(consumer); ok && int64(now-r.Started) <= KeepPlaceFor.Microseconds() {
		return &refusal{Refused: scheduler.Refused{Consumer: consumer, Project: r.Project, User: r.User, Allocations: r.Allocations}}, r.Started
	}
	c, _ := s.FindConsumer(consumer)
	if hold, _ := s.HoldOf(consumer); hold.Lease == 0 || int64(now-c.CreatedAt()) > refuseWithin.Microseconds() {
		return nil, 0
	}
	return &refusal{Refused: scheduler.Refused{Consumer: consumer, Project: c.Project(), User: c.User(), Allocations: scheduler.AllocationsOf(c)}}, c.CreatedAt()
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
	for _, a := range r.Allocations {
		if w := q.refusals.withheld[a.Provider.UUID]; w != nil && w.by == r && w.expires.After(soon) {
			w.expires = soon
		}
	}
}

// expireRefusals ends the refusals that have lapsed, and those that a cordon or a claim has replaced.
func (q *Queue) expireRefusals(s *tree.State, now time.Time) {
	maps.DeleteFunc(q.refusals.returning, func(_ tree.UUID, r *refusal) bool { return !now.Before(r.returnBy) })
	maps.DeleteFunc(q.refusals.withheld, func(id tree.UUID, w *withholding) bool {
		p, exists := s.Find(tree.ByUUID(id))
		return !exists || p.Cordon() != nil || !now.Before(w.expires)
	})
	q.endObsoleteRefusals(s)
}

// endObsoleteRefusals stops withholding the CPUs or memory that a job has claimed again. The holder of the refusal
// would never report them free, and the rest of them must not stay idle.
func (q *Queue) endObsoleteRefusals(s *tree.State) {
	ended := map[*refusal]bool{}
	for id, w := range q.refusals.withheld {
		if w.by.lacksRoomOn(s, id) {
			delete(q.refusals.withheld, id)
			ended[w.by] = true
		}
	}
	for _, w := range q.refusals.withheld { // no plan could reserve that device
		delete(ended, w.by)
	}
	if len(ended) == 0 {
		return
	}
	for r := range ended {
		r.obsolete = true
	}
	for _, w := range q.waiters.byEntry {
		if ended[w.refusal] {
			q.reserveRefused(w)
		}
	}
}

// lacksRoomOn reports whether other claims leave too little of a provider for the refused one. GPUs do not
// count, because they are also refused for faults.
func (r *refusal) lacksRoomOn(s *tree.State, provider tree.UUID) bool {
	p, exists := s.Find(tree.ByUUID(provider))
	if !exists || hasHold(s, r.Consumer) {
		return false
	}
	return slices.ContainsFunc(r.Allocations, func(a tree.AllocationOf) bool {
		if a.Provider.UUID != provider || a.Class == gpu.Class {
			return false
		}
		inventory, ok := p.Inventory(a.Class)
		return ok && inventory.Used+a.Amount > inventory.Capacity()
	})
}

// addTo adds what no waiting claim may get because of refusals to the input of a round.
func (rs *refusals) addTo(in *scheduler.Input) {
	for _, r := range rs.returning {
		if !hasHold(in.State, r.Consumer) { // otherwise the state still counts it
			in.Returning = append(in.Returning, r.Refused)
		}
	}
	for id, w := range rs.withheld {
		for _, a := range w.by.Allocations {
			if a.Provider.UUID == id {
				in.Withheld = append(in.Withheld, scheduler.Amount{Provider: id, Class: a.Class, Amount: math.MaxInt64})
			}
		}
	}
	// In another order, the scheduler would take them for new ones.
	slices.SortFunc(in.Returning, func(a, b scheduler.Refused) int { return bytes.Compare(a.Consumer[:], b.Consumer[:]) })
	slices.SortStableFunc(in.Withheld, func(a, b scheduler.Amount) int { return bytes.Compare(a.Provider[:], b.Provider[:]) })
}

// reserveRefused tells the scheduler of the claim that a waiter has refused, now that the waiter is back.
func (q *Queue) reserveRefused(w *waiter) {
	r := w.refusal
	if r == nil {
		return
	}
	delete(q.refusals.returning, r.Consumer)
	if r.obsolete {
		w.entry.Refused = scheduler.Refused{}
		w.entry.RefusedUntil = 0
		return
	}
	w.entry.Refused = r.Refused
	w.entry.RefusedUntil = q.config.Now() + tree.Time(time.Until(r.reservedUntil).Microseconds())
}

// withheldFrom returns a withheld device that a claim might otherwise get, or nil.
func (q *Queue) withheldFrom(c *scheduler.Claim, why scheduler.Explanation) *Withheld {
	if why.Cause != scheduler.ForRoom || len(q.refusals.withheld) == 0 {
		return nil
	}
	s, below := q.config.View().Tree, c.Below()
	for _, w := range q.allWithheld() {
		p, ok := s.Find(tree.ByUUID(w.Provider))
		ok = ok && c.WantsClassOf(p)
		for ok && !below.IsZero() && p.UUID() != below {
			p, ok = p.Parent()
		}
		if ok {
			return &w
		}
	}
	return nil
}

func (q *Queue) allWithheld() (all []Withheld) {
	for id, w := range q.refusals.withheld {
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
