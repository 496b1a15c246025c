package candidates

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file places many consumers of one request with one search. A claim only takes, so a machine or
// subtree that had no candidate has none afterwards, and the one that was chosen has only become fuller.
// The search can therefore go on where it was, and finds what a new search would.

const (
	// minSeries is the number of consumers from which a series repays the cost of its start.
	minSeries = 8
	// seriesTwins is how many times more twins a series loads than a search. It can't count omitted ones, so
	// it leaves a pool with more to separate searches, which read little of it.
	seriesTwins = 16
)

// series finds the best candidate of one request again and again. It records the claims in plan.taken.
type series struct {
	search *machineSearch
	work   stepBudget
	// state has the claims that take has recorded. It is nil once the series has ended.
	state *tree.State
	last  Candidate

	top tree.Provider // of the loaded machine; zero between machines
	// path leads from the top to the subtree of the last candidate. A choice of GPUs needs none.
	path   []descent
	nodeOf map[uint32]int32 // by provider number
}

// descent is a subtree on a series' path, with the children that are still to be tried, the fullest first.
type descent struct {
	subtree  int32
	children []int32
}

// newSeries starts a series for a request that allows resumeSearch. It has ended already if it might differ from separate searches.
func newSeries(state *tree.State, r Request) *series {
	s := &series{nodeOf: map[uint32]int32{}}
	r.Limit = 0
	s.work = r.budget()
	search, err := newMachineSearch(state, &r, &s.work)
	if err != nil || search.claimsReorderTrees() {
		return s
	}
	search.plan.taken = map[uint32][]int64{}
	search.view.enough = func(p tree.Provider) int64 { return seriesTwins * search.plan.enoughTwins(p) }
	s.search, s.state = search, state
	return s
}

// claimsReorderTrees reports whether there are several trees, in the order of their first free GPUs; see restrictToPass.
func (l *machineSearch) claimsReorderTrees() bool {
	if m := l.plan; m.gpuTest < 0 || !m.gpus.OneModel || m.request.Prefer != Any {
		return false
	}
	trees := l.plan.machines().trees
	trees.next()
	_, several := trees.next()
	return several
}

// next finds the next candidate, as s.last. If it returns false, only a separate search can tell whether there is one.
func (s *series) next() bool {
	l, v := s.search, s.search.view
	if s.top.Exists() && l.plan.request.Prefer == Spread && l.rankAgain(s.top) {
		s.top = tree.Provider{}
	}
	for s.work.step() {
		if !s.top.Exists() {
			top, ok := l.nextMachine()
			// Which passes follow those for idle GPUs depends on loads that claims have changed.
			if !ok || (v.pass != nil && v.pass.maxLoad > 0) {
				return false
			}
			if !v.enterToChoose(top) || !v.hasEnoughInTotal() {
				l.recordMiss()
				continue
			}
			if v.numOmitted() > 0 {
				return false
			}
			s.begin(top)
		}
		if s.nextOnMachine() {
			return !s.work.exhausted
		}
		s.top = tree.Provider{}
	}
	return false
}

// begin starts on the machine that the view has loaded.
func (s *series) begin(top tree.Provider) {
	v := s.search.view
	s.top, s.path = top, s.path[:0]
	clear(s.nodeOf)
	if v.gpuTest >= 0 || !v.satisfy(v.from, true, nil) {
		return
	}
	for i := range int32(len(v.nodes)) { //nolint:gosec // provider numbers have 32 bits
		s.nodeOf[v.nodes[i].provider.Number()] = i
	}
	v.computePrefixSums() // they stay valid for the subtrees that are still to be tried
	s.path = append(s.path, descent{v.from, v.fullestFirst(v.from)})
}

// nextOnMachine is descend, resumed at the subtree of the last candidate.
func (s *series) nextOnMachine() bool {
	v := s.search.view
	if v.gpuTest >= 0 {
		return v.enter(s.top, v.toChoose) && v.bestCandidate(&s.last)
	}
	// It enters each child without asking whether that has a candidate, which would read a deep tree once for each level.
	for len(s.path) > 0 && !s.work.exhausted {
		switch at := &s.path[len(s.path)-1]; {
		case len(at.children) > 0:
			child := at.children[0]
			at.children = at.children[1:]
			s.path = append(s.path, descent{child, v.fullestFirst(child)})
		case v.satisfy(at.subtree, false, &s.last):
			return true
		default:
			s.path = s.path[:len(s.path)-1]
		}
	}
	return false
}

// fullestFirst returns a subtree's children in the order in which descend prefers them.
func (v *machineView) fullestFirst(subtree int32) (children []int32) {
	for child := subtree + 1; child < v.nodes[subtree].end; child = v.nodes[child].end {
		children = append(children, child)
	}
	slices.SortStableFunc(children, func(a, b int32) int { return compareFractions(v.remainingShare(a), v.remainingShare(b)) })
	return children
}

// adopt replaces the last candidate by the claimed allocations, which may have other pools of ids. It returns false unless
// these are shared from outside the machine, because a claim on any other would change the order of its subtrees. With a
// preference it returns false for these too, because each pool is also a machine with a rank.
func (s *series) adopt(allocations []tree.AllocationOf) bool {
	v := s.search.view
	var adopted []Allocation
	for _, a := range allocations {
		p, _ := v.state.Find(a.Provider)
		wasFound := slices.ContainsFunc(s.last.Allocations, func(o Allocation) bool { return o.Provider == p })
		if !wasFound && (!p.HasTrait(sharingTrait) || p.IsWithin(s.top) || v.request.Prefer != Any) {
			return false
		}
		adopted = append(adopted, Allocation{p, a.Class, a.Amount})
	}
	s.last.Allocations = adopted
	return true
}

// take records a claim of the last candidate, which has led to state.
func (s *series) take(state *tree.State) {
	s.state = state
	v := s.search.view
	for _, a := range s.last.Allocations {
		class := v.classOf(a.Class)
		v.take(a.Provider, class, a.Amount)
		if nodeIdx, ok := s.nodeOf[a.Provider.Number()]; ok {
			v.loadSupplies(int(nodeIdx))
		}
		if len(v.sharing) == 0 || !a.Provider.HasTraitNumber(v.sharingTrait) {
			continue
		}
		// The order of trees depends on which sharing providers have room, and a machine's rank on its own.
		v.loadRooms(a.Provider, v.rooms)
		if v.rooms[class].Free < v.wanted[class] || v.request.Prefer != Any {
			s.state = nil
		}
	}
}
