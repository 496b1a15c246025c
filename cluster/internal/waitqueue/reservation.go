package waitqueue

import (
	"errors"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

// A reservation is a set of resources on which a claim will fit once their current claims have ended.
// It is applied only to a round's hypothetical state, where it hides those resources from later
// entries.
type reservation struct {
	serial  uint64    // higher for each new reservation
	machine tree.UUID // the first machine that lacked room
	parts   []*part
}

// A part is what a reservation needs of one class on one machine, or in one shared pool.
type part struct {
	machine tree.UUID
	class   string
	amounts map[tree.UUID]int64 // by provider
	// usable are all providers there that could supply the class. While the amounts are not
	// free, all of them are reserved, since any may become free first.
	usable []tree.UUID
}

// reserve hides from later entries what e needs. An entry keeps its reservation for as long as
// that is valid: one that moved from machine to machine might never be fulfilled.
func (r *round) reserve(e *Entry) {
	sh := e.group.shape
	isNew, below := sh.owner != e, e.claim.choice.Request.Below
	// Replan sooner if the earlier reservations have changed: e must reserve what they freed before
	// later entries can take it.
	earlier, wait := r.reserved.competing(below), max(replanAfter, 100*sh.planTook)
	if earlier != sh.plannedAfter {
		wait = 10 * sh.planTook
	}
	if isNew || r.now().Sub(sh.planned) >= wait {
		t := &r.replans
		if isNew {
			t, sh.reserved = &r.firstPlans, nil
		}
		took, ran := r.throttled(t, func() {
			if sh.reserved == nil || !r.valid(sh.reserved) {
				sh.reserved = r.plan(e.claim)
			}
		})
		if ran {
			sh.owner, sh.planned, sh.planTook, sh.plannedAfter = e, r.now(), took, earlier
		}
	}
	if sh.reserved == nil {
		return
	}
	sh.feasible = true
	r.reserved.add(below, sh.reserved)
	for _, p := range sh.reserved.parts {
		r.state = apply(r.state, r.at, p.hide(r.state)...)
	}
}

// checksums sums the serial numbers of a round's reservations, to notice when they change.
type checksums struct {
	all     uint64
	byBelow map[tree.UUID]uint64 // keyed by the claim's Request.Below
}

func (c *checksums) add(below tree.UUID, res *reservation) {
	if c.byBelow == nil {
		c.byBelow = map[tree.UUID]uint64{}
	}
	c.all += res.serial
	c.byBelow[below] += res.serial
}

// competing returns the checksum of the reservations that may compete with a claim in the subtree of
// below.
func (c *checksums) competing(below tree.UUID) uint64 {
	if below.IsZero() {
		return c.all
	}
	return c.byBelow[below] + c.byBelow[tree.UUID{}]
}

// plan returns a reservation for a claim that does not fit now, or nil if it would not fit even after
// all timed and leased claims have ended. It prefers the machines with the smallest shortfall.
func (r *round) plan(c *Claim) *reservation {
	choice := c.search()
	choice.Request.Prefer = 0 // any candidate will do, and ranking them is slow
	_, _, err := candidates.Choose(r.state, r.at, choice)
	noRoom, ok := errors.AsType[*candidates.NoRoom](err)
	if !ok {
		return nil
	}
	explained, err := candidates.Explain(noRoom.State, &noRoom.Request)
	if err != nil {
		return nil
	}
	later, tried := r.state, 0
	for _, miss := range explained.Nearest {
		if miss.Verdict == candidates.OutOfService || miss.Verdict == candidates.Never {
			continue
		}
		tried++
		providers := miss.Top.Subtree()
		for _, lack := range miss.Lacks {
			providers = append(providers, lack.Among...)
		}
		later = r.release(later, consumersOf(providers))
		if placed, _, err := candidates.Choose(later, r.at, choice); err == nil {
			return r.newReservation(c, placed)
		} else if errors.Is(err, candidates.ErrTooHard) {
			return nil
		}
	}
	if choice.Request.Rules == candidates.OneMachine && len(choice.Consumers) == 1 && choice.Level == "" && tried >= explained.Taken {
		return nil // no other machine could have room
	}
	later = r.release(later, func(yield func(tree.UUID) bool) {
		for consumer := range r.state.Holds(tree.UUID{}) {
			if !yield(consumer) {
				return
			}
		}
	})
	placed, _, err := candidates.Choose(later, r.at, choice)
	if err != nil {
		return nil
	}
	return r.newReservation(c, placed)
}

func consumersOf(providers []tree.Provider) iter.Seq[tree.UUID] {
	set := map[tree.UUID]bool{}
	for _, p := range providers {
		for c := range p.Claims(tree.UUID{}) {
			set[c.UUID()] = true
		}
	}
	return maps.Keys(set)
}

// release returns s with the given consumers released, if their claims are timed or leased.
func (r *round) release(s *tree.State, consumers iter.Seq[tree.UUID]) *tree.State {
	const perRelease = 1000 // below the limit of one operation
	var ending []tree.UUID
	for consumer := range consumers {
		if _, ok := s.FindConsumer(consumer); ok && r.ends(s, consumer) {
			ending = append(ending, consumer)
		}
	}
	for chunk := range slices.Chunk(ending, perRelease) {
		s = apply(s, r.at, tree.Release{Consumers: chunk})
	}
	return s
}

func (r *round) newReservation(c *Claim, placed tree.Claim) *reservation {
	type key struct {
		machine tree.UUID
		class   string
	}
	r.reservations++
	res, parts := &reservation{serial: r.reservations}, map[key]*part{}
	request := &c.choice.Request
	for _, consumer := range placed.Consumers {
		for _, a := range consumer.Allocations {
			provider, _ := r.state.Find(a.Provider)
			machine, scope := machineOf(provider, request.Below)
			p := parts[key{machine.UUID(), a.Class}]
			if p == nil {
				p = &part{machine: machine.UUID(), class: a.Class, amounts: map[tree.UUID]int64{}}
				parts[key{p.machine, p.class}], res.parts = p, append(res.parts, p)
			}
			p.amounts[provider.UUID()] += a.Amount
			if slices.Contains(p.usable, provider.UUID()) {
				continue
			}
			substitutes := candidates.Substitutes(r.state, request, a.Class, provider)
			for _, other := range scope.Subtree() {
				if other.HasClass(a.Class) && substitutes(other) && interchangeable(provider, other, request) && !slices.Contains(p.usable, other.UUID()) {
					p.usable = append(p.usable, other.UUID())
				}
			}
		}
	}
	if i := slices.IndexFunc(res.parts, func(p *part) bool { return !p.free(r.state) }); i >= 0 {
		res.machine = res.parts[i].machine
	}
	return res
}

// machineOf returns the machine of a provider: the topmost provider above it that is marked as
// one, or else its root. A pool that stands above machines, or beside them, counts as its own
// machine. The scope is the machine, or the provider below if that is only a part of it.
func machineOf(p tree.Provider, below tree.UUID) (machine, scope tree.Provider) {
	for at, ok := p, true; ok; at, ok = at.Parent() {
		if at.UUID() == below {
			scope = at
		}
		if isMachine(at) {
			machine = at
		}
	}
	if !machine.Exists() {
		machine = p
		for at, ok := p.Parent(); ok && !slices.ContainsFunc(at.Subtree(), isMachine); at, ok = at.Parent() {
			machine = at
		}
	}
	for at, ok := scope, scope.Exists(); ok; at, ok = at.Parent() {
		if at.UUID() == machine.UUID() {
			return machine, scope
		}
	}
	return machine, machine
}

func isMachine(p tree.Provider) bool { return machinemark.IsMarked(p.HasTrait) }

// interchangeable reports whether a request can use b in place of a: they agree in every trait and
// aggregate that it names. So a claim for one model of GPU does not reserve a machine's other models.
func interchangeable(a, b tree.Provider, request *candidates.Request) bool {
	traitDiffers := func(trait string) bool { return a.HasTrait(trait) != b.HasTrait(trait) }
	aggregateDiffers := func(aggregate tree.UUID) bool { return a.InAggregate(aggregate) != b.InAggregate(aggregate) }
	return !slices.Contains(request.Avoid, b.UUID()) && !slices.ContainsFunc(request.Groups, func(g candidates.Group) bool {
		return slices.ContainsFunc(slices.Concat(g.Required...), traitDiffers) || slices.ContainsFunc(g.Forbidden, traitDiffers) ||
			slices.ContainsFunc(slices.Concat(g.MemberOf...), aggregateDiffers) || slices.ContainsFunc(g.NotMember, aggregateDiffers)
	})
}

// valid reports whether a reservation will still be fulfilled by waiting. One whose parts are
// all free is not valid: the claim does not fit there, or it would have been served.
func (r *round) valid(res *reservation) bool {
	service, waits := r.state.Service(), false
	for _, p := range res.parts {
		for id, amount := range p.amounts {
			provider, ok := r.state.Find(tree.ByUUID(id))
			if !ok || service.Out(provider) {
				return false
			}
			inventory, _ := provider.Inventory(p.class)
			missing := amount - (inventory.Capacity() - inventory.Used)
			if missing <= 0 {
				continue
			}
			if waits = true; !r.willFree(provider, p.class, missing) {
				return false
			}
		}
	}
	return waits
}

// willFree reports whether timed and leased claims hold at least the given amount of a provider.
func (r *round) willFree(p tree.Provider, class string, amount int64) bool {
	for c := range p.Claims(tree.UUID{}) {
		if !r.ends(r.state, c.UUID()) {
			continue
		}
		for _, a := range c.Allocations() {
			if a.Class == class && a.Provider.UUID() == p.UUID() {
				amount -= a.Amount
			}
		}
		if amount <= 0 {
			return true
		}
	}
	return false
}

// free reports whether all amounts of the part could be claimed now.
func (p *part) free(s *tree.State) bool {
	for id, amount := range p.amounts {
		provider, ok := s.Find(tree.ByUUID(id))
		if !ok {
			return false
		}
		if inventory, _ := provider.Inventory(p.class); inventory.Capacity()-inventory.Used < amount {
			return false
		}
	}
	return true
}

// hide returns the operations that make the part unavailable in s. They lower the capacity, so
// that the part stays hidden when a later plan supposes that claims have ended.
func (p *part) hide(s *tree.State) (ops []tree.Op) {
	free := p.free(s)
	for _, id := range p.usable {
		provider, ok := s.Find(tree.ByUUID(id))
		if !ok || free && p.amounts[id] == 0 {
			continue
		}
		usage, ok := provider.Inventory(p.class)
		if !ok || usage.Capacity() == 0 {
			continue
		}
		inventory := usage.Inventory
		inventory.Reserved = inventory.Total
		if free {
			units := int64(math.Ceil(float64(p.amounts[id]) / usage.Ratio.Float64()))
			inventory.Reserved = min(usage.Reserved+units, usage.Total)
		}
		ops = append(ops, tree.PutInventories{Provider: tree.ByUUID(id), Mode: tree.UpdateOnly, Inventories: []tree.InventoryOf{{Class: p.class, Inventory: inventory}}})
	}
	return ops
}
