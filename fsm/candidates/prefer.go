package candidates

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Prefer selects which candidates come first.
type Prefer uint8

// The preferences. A candidate is ranked by its scarcest inventory: the one of
// which it leaves the smallest fraction free. Ties are broken by the UUID of that
// inventory's provider. Trees that tie on one sharing provider have no defined order.
const (
	Any    Prefer = iota // in the order found
	Pack                 // fullest afterwards, which preserves large free blocks elsewhere
	Spread               // emptiest afterwards
)

// maxCandidatesPerTree limits how many candidates of one tree are ranked.
const maxCandidatesPerTree = 1000

// score ranks a candidate: the fraction of its scarcest inventory that remains
// free, and the UUID of that inventory's provider.
type score struct {
	remaining, capacity int64 // not negative
	uuid                tree.UUID
}

// compareShares compares a/b with c/d. It treats 0/0 as 0.
func compareShares(a, b, c, d int64) int {
	h1, l1 := bits.Mul64(uint64(a), uint64(max(d, 1))) //nolint:gosec // not negative
	h2, l2 := bits.Mul64(uint64(c), uint64(max(b, 1))) //nolint:gosec // not negative
	return cmp.Or(cmp.Compare(h1, h2), cmp.Compare(l1, l2))
}

// compare orders scores, the preferred one first.
func (p Prefer) compare(a, b score) int {
	c := compareShares(a.remaining, a.capacity, b.remaining, b.capacity)
	if p == Spread {
		c = -c
	}
	return cmp.Or(c, compareUUID(a.uuid, b.uuid))
}

type scoredCandidate struct {
	score
	Candidate
}

// ranker collects the preferred trees of a search.
type ranker struct {
	search   *Search
	prefer   Prefer
	maxTrees int                 // number of trees needed; math.MaxInt for all
	trees    [][]scoredCandidate // best tree first, each with its best candidate first

	// sums is the total requested per class, which a single-provider tree must
	// supply alone. It is nil if there are sharing providers. allRoots means that
	// every tree is a single provider.
	sums     []int64
	allRoots bool
}

// preferred returns the candidates in order of preference: the best candidate of
// each tree, best tree first, then the second of each tree, and so on.
func (search *Search) preferred() []Candidate {
	r := &ranker{search: search, prefer: search.plan.request.Prefer, maxTrees: math.MaxInt}
	if search.remaining >= 0 {
		r.maxTrees = search.remaining
	}
	if p := search.plan; len(p.sharing) == 0 {
		r.sums, r.allRoots = make([]int64, len(p.classes)), p.state.IndexOfRoots().Len() == p.state.NumProviders()
		for _, s := range p.slots {
			for _, n := range s.needs {
				r.sums[n.class] += n.amount
			}
		}
	}
	r.enterAll()
	var all []Candidate
	for round, more := 0, true; more; round++ {
		more = false
		for _, list := range r.trees {
			if round < len(list) && len(all) < r.maxTrees {
				all, more = append(all, list[round].Candidate), true
			}
		}
	}
	return all
}

// enterAll examines all trees that may match. If those are most of the providers, a
// full scan is faster than looking up each one.
func (r *ranker) enterAll() {
	search := r.search
	if s := search.plan.state; r.allRoots && !search.plan.selectsSubtrees() && search.sourceSize > s.NumProviders()/2 {
		for top := range s.Providers(0) {
			if !r.enter(top) {
				return
			}
		}
		return
	}
	for top, ok := search.source(); ok && r.enter(top); top, ok = search.source() {
		continue
	}
}

// enter adds a tree's candidates, and reports whether the search may continue.
func (r *ranker) enter(top tree.Provider) bool {
	search := r.search
	if !search.work.step() {
		return false
	}
	if limit := search.plan.request.MaxGenerated; limit > 0 && search.work.Generated >= limit {
		return false
	}
	if r.cannotImprove(top) {
		return true
	}
	search.work.Trees++
	if search.spare == nil {
		search.spare = search.plan.newSearchSpace()
	}
	sp := search.spare
	if !sp.enter(top) {
		return true
	}
	var list []scoredCandidate
	w := sp.start(&search.work)
	for assigned := w.next(); assigned != nil && len(list) < maxCandidatesPerTree; assigned = w.next() {
		if search.isDuplicate(sp, assigned) {
			continue
		}
		search.work.Generated++
		var c scoredCandidate
		sp.buildCandidate(&c.Candidate, assigned)
		c.score = r.scoreOf(&c.Candidate)
		list = append(list, c)
	}
	if len(list) == 0 {
		return !search.work.exhausted
	}
	byScore := func(a, c scoredCandidate) int { return r.prefer.compare(a.score, c.score) }
	slices.SortStableFunc(list, byScore)
	if len(r.trees) >= r.maxTrees && byScore(list[0], r.trees[r.maxTrees-1][0]) >= 0 {
		return true
	}
	at, _ := slices.BinarySearchFunc(r.trees, list, func(a, c []scoredCandidate) int { return byScore(a[0], c[0]) })
	r.trees = slices.Insert(r.trees, at, list)
	r.trees = r.trees[:min(len(r.trees), r.maxTrees)]
	return true
}

// cannotImprove reports whether a single-provider tree cannot beat the trees found
// so far. If so, there is no need to check whether the request fits there, which is
// most of the work when many providers are similar. Larger trees have no such
// shortcut.
func (r *ranker) cannotImprove(top tree.Provider) bool {
	if len(r.trees) < r.maxTrees || r.sums == nil {
		return false
	}
	if !r.allRoots {
		for range top.Children() {
			return false
		}
	}
	last := &r.trees[r.maxTrees-1][0].score
	tighter := false // some class would have less left than in the worst tree so far
	for i, amount := range r.sums {
		free, capacity, _ := top.FreeOf(r.search.plan.classes[i].number)
		if free < amount {
			return true
		}
		order := compareShares(free-amount, capacity, last.remaining, last.capacity)
		if order == 0 { // the smaller UUID comes first
			if order = compareUUID(top.UUID(), last.uuid); r.prefer == Spread {
				order = -order
			}
		}
		tighter = tighter || order < 0
	}
	return tighter == (r.prefer == Spread)
}

// scoreOf scores the scarcest inventory that a candidate uses. Among equally scarce
// ones, the greatest UUID counts.
func (r *ranker) scoreOf(c *Candidate) score {
	var s score
	for i, a := range c.Allocations {
		number := uint32(0)
		for j := range r.search.plan.classes {
			if r.search.plan.classes[j].name == a.Class {
				number = r.search.plan.classes[j].number
			}
		}
		free, capacity, _ := a.Provider.FreeOf(number)
		one := score{free - a.Amount, capacity, a.Provider.UUID()}
		order := compareShares(one.remaining, one.capacity, s.remaining, s.capacity)
		if order == 0 {
			order = compareUUID(s.uuid, one.uuid) // the larger UUID wins a tie
		}
		if i == 0 || order < 0 {
			s = one
		}
	}
	return s
}
