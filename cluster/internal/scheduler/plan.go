package scheduler

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

// This file finds the place on which a claim will fit once other claims have ended.

// perRelease is how many consumers one operation releases. It is below the limit.
const perRelease = 1000

// place returns where a claim fits on s, now or after timed and leased claims have ended. It prefers the
// machines on which declared ends guarantee room soonest, and then those with the smallest shortfall. The
// error is a *candidates.NoRoom if no such end can help.
func (r *Round) place(c *Claim, s *tree.State) (tree.Claim, error) {
	choice := c.search(planSteps)
	placed, _, err := candidates.Choose(s, r.at, choice)
	noRoom, ok := errors.AsType[*candidates.NoRoom](err)
	if !ok {
		return placed, err
	}
	if placed, _, err := r.placeByEnds(s, choice, r.byDeclaredEnd(s, c)); !isNoRoom(err) {
		return placed, err
	}
	explained, err := candidates.Explain(noRoom.State, &noRoom.Request)
	if err != nil {
		return placed, err
	}
	later, tried := s, 0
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
		if placed, _, err := candidates.Choose(later, r.at, choice); !isNoRoom(err) {
			return placed, err
		}
	}
	if choice.Request.Rules == candidates.OneMachine && len(choice.Consumers) == 1 && choice.Level == "" && tried >= explained.Taken {
		return placed, noRoom // no other machine could have room
	}
	placed, _, err = candidates.Choose(r.release(later, allHolds(s)), r.at, choice)
	return placed, err
}

func isNoRoom(err error) bool {
	_, ok := errors.AsType[*candidates.NoRoom](err)
	return ok
}

// byDeclaredEnd returns the consumers with a declared end that may be in a claim's way, the earliest first.
func (r *Round) byDeclaredEnd(s *tree.State, c *Claim) []tree.UUID {
	consumers := allHolds(s)
	if below, ok := s.Find(tree.ByUUID(c.Below())); ok {
		consumers = consumersOf(below.Subtree())
	}
	type ending struct {
		consumer tree.UUID
		at       tree.Time
	}
	var all []ending
	for id := range consumers {
		if hold, _ := s.HoldOf(id); hold.Until != 0 && r.ends(s, id) {
			consumer, _ := s.FindConsumer(id)
			all = append(all, ending{id, consumer.DeclaredEnd(hold)})
		}
	}
	slices.SortFunc(all, func(a, b ending) int {
		return cmp.Or(cmp.Compare(a.at, b.at), slices.Compare(a.consumer[:], b.consumer[:]))
	})
	sorted := make([]tree.UUID, len(all))
	for i, e := range all {
		sorted[i] = e.consumer
	}
	return sorted
}

// placeByEnds returns where a choice fits after the fewest of the given consumers, in their order, have
// ended, and the last of those. It doubles their number until it fits, and then halves the last step.
func (r *Round) placeByEnds(s *tree.State, choice *candidates.Choice, ending []tree.UUID) (best tree.Claim, last tree.UUID, bestErr error) {
	bestErr = &candidates.NoRoom{}
	for n := 1; n > 0 && len(ending) > 0; {
		n = min(n, len(ending))
		later := r.release(s, slices.Values(ending[:n]))
		switch placed, _, err := candidates.Choose(later, r.at, choice); {
		case err == nil:
			best, bestErr = placed, nil
			last, ending = ending[n-1], ending[:n-1]
		case !isNoRoom(err):
			return placed, last, err
		default:
			s, ending = later, ending[n:]
		}
		if n *= 2; bestErr == nil {
			n = (len(ending) + 1) / 2
		}
	}
	return best, last, bestErr
}

func allHolds(s *tree.State) iter.Seq[tree.UUID] {
	return func(yield func(tree.UUID) bool) {
		for consumer := range s.Holds(tree.UUID{}) {
			if !yield(consumer) {
				return
			}
		}
	}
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
func (r *Round) release(s *tree.State, consumers iter.Seq[tree.UUID]) *tree.State {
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

// newReservation returns the reservation of a place. Its machine is zero if all of the place is free.
func (r *Round) newReservation(c *Claim, placed tree.Claim) *reservation {
	type key struct {
		machine tree.UUID
		class   string
	}
	res, parts := &reservation{}, map[key]*part{}
	request := &c.choice.Request
	for _, consumer := range placed.Consumers {
		for _, a := range consumer.Allocations {
			provider, _ := r.state.Find(a.Provider)
			machine, scope := machineOf(provider, request.Below)
			p := parts[key{machine.UUID(), a.Class}]
			if p == nil {
				p = &part{machine: machine.UUID(), class: a.Class}
				if isMachine(machine) {
					p.path = pathOf(machine)
				}
				parts[key{p.machine, p.class}], res.parts = p, append(res.parts, p)
			}
			if !slices.Contains(p.usable, provider.UUID()) {
				substitutes := candidates.Substitutes(r.state, request, a.Class, provider)
				for _, other := range scope.Subtree() {
					usable := other.HasClass(a.Class) && substitutes(other) && interchangeable(provider, other, request)
					if usable && !slices.Contains(p.usable, other.UUID()) {
						p.usable, p.amounts = append(p.usable, other.UUID()), append(p.amounts, 0)
					}
				}
			}
			if !slices.Contains(p.usable, provider.UUID()) { // the request avoids it, or it is outside the scope
				p.usable, p.amounts = append(p.usable, provider.UUID()), append(p.amounts, 0)
			}
			p.amounts[slices.Index(p.usable, provider.UUID())] += a.Amount
		}
	}
	for _, p := range res.parts {
		p.setMost(r.state, request, len(c.choice.Consumers))
	}
	res.marks = res.plannedMarks(r.state, request)
	if i := slices.IndexFunc(res.parts, func(p *part) bool { return p.match(p.supply(r.state), false) == nil }); i >= 0 {
		res.machine = res.parts[i].machine
	}
	return res
}

// pathOf returns a provider and its ancestors.
func pathOf(p tree.Provider) (path []tree.UUID) {
	for ok := p.Exists(); ok; p, ok = p.Parent() {
		path = append(path, p.UUID())
	}
	return path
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

// MachineOf returns the machine of a provider. A pool outside all machines counts as one.
func MachineOf(p tree.Provider) tree.UUID {
	machine, _ := machineOf(p, tree.UUID{})
	return machine.UUID()
}

func isMachine(p tree.Provider) bool { return machinemark.IsMarked(p.HasTrait) }

// interchangeable reports whether a request can use b in place of a: they agree in every trait and
// aggregate that it names. So a claim for one model of GPU does not reserve a machine's other models.
func interchangeable(a, b tree.Provider, request *candidates.Request) bool {
	return !slices.Contains(request.Avoid, b.UUID()) && slices.Equal(marksOf(a, request), marksOf(b, request))
}

// marksOf returns, for each trait and aggregate that a request names, whether a provider has it.
func marksOf(p tree.Provider, request *candidates.Request) (marks []bool) {
	for _, g := range request.Groups {
		for _, trait := range append(slices.Concat(g.Required...), g.Forbidden...) {
			marks = append(marks, p.HasTrait(trait))
		}
		for _, aggregate := range append(slices.Concat(g.MemberOf...), g.NotMember...) {
			marks = append(marks, p.InAggregate(aggregate))
		}
	}
	return marks
}

// plannedMarks returns the marks that the planned providers of a reservation have in s.
func (res *reservation) plannedMarks(s *tree.State, request *candidates.Request) (marks []bool) {
	for _, a := range res.planned() {
		if provider, ok := s.Find(a.Provider); ok {
			marks = append(marks, marksOf(provider, request)...)
		}
	}
	return marks
}
