package candidates

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// solutionIter lazily enumerates the solutions of one search space.
type solutionIter struct {
	space       *searchSpace
	work        *stepBudget
	constraints []constraint
	frames      []frame
	leaf        assignmentIter
	inLeaf      bool // leaf may have more solutions
	base        [][]int32

	// independent reports, by level, that the constraints from that level onwards
	// involve other slots than the earlier ones. Then only the earlier slots'
	// domains matter, not which of several equivalent slots has which. memo records
	// the cases examined, with false for those without a solution.
	independent []bool
	memo        map[string]bool
}

// frame holds the domains after choosing a case for each constraint before level,
// and the next case to try at level.
type frame struct {
	domains [][]int32
	level   int
	next    int
	key     string // key in memo; empty if the level is not independent
	found   bool
}

// start begins enumerating the solutions of the area that was last entered.
func (sp *searchSpace) start(work *stepBudget) *solutionIter {
	w := &sp.iter
	w.space = sp
	w.work = work
	w.inLeaf = false
	w.leaf.needed = span{}
	sp.index = nil
	w.constraints = sp.constraints()
	w.findIndependentLevels()
	w.frames = w.frames[:0]
	w.base = w.base[:0]
	for i := range sp.plan.slots {
		w.base = append(w.base, sp.domains[sp.plan.slots[i].kind])
	}
	if len(w.constraints) > 1 {
		w.dropImpossibleCases()
	}
	w.push(w.base, 0)
	return w
}

// dropImpossibleCases removes the cases that fail on their own, so that they are
// not retried under every case of the earlier constraints.
func (w *solutionIter) dropImpossibleCases() {
	for i := range w.constraints {
		c := &w.constraints[i]
		if c.kind != sameSubtree {
			continue
		}
		kept := c.cases[:0:0]
		for n := range c.cases {
			if _, ok := w.narrow(c, n, w.base); ok {
				kept = append(kept, c.cases[n])
			}
		}
		c.cases = kept
	}
}

// findIndependentLevels fills w.independent. With fewer than three constraints, no
// result could be reused.
func (w *solutionIter) findIndependentLevels() {
	w.independent = w.independent[:0]
	clear(w.memo)
	n := len(w.constraints)
	if n < 3 {
		return
	}
	last := make([]int, len(w.space.plan.slots)) // by slot: the last constraint that involves it
	for i, c := range w.constraints {
		for _, s := range c.slots {
			last[s] = i
		}
	}
	until := -1
	for i, c := range w.constraints {
		w.independent = append(w.independent, i > 0 && until < i)
		for _, s := range c.slots {
			until = max(until, last[s])
		}
	}
}

// push adds a frame, unless its amounts cannot fit. At the last level, that is
// checked when its solutions are enumerated.
func (w *solutionIter) push(domains [][]int32, level int) {
	f := frame{domains: domains, level: level}
	solvable := false
	if level < len(w.independent) && w.independent[level] {
		f.key = w.memoKey(domains, level)
		var known bool
		if solvable, known = w.memo[f.key]; known && !solvable {
			return
		}
	}
	if level < len(w.constraints) && !solvable {
		if !w.solver(domains).solvable() {
			w.memoize(&f, false)
			return
		}
		w.memoize(&f, true)
	}
	w.frames = append(w.frames, f)
}

// memoize records whether a case may have a solution.
func (w *solutionIter) memoize(f *frame, possible bool) {
	if f.key == "" || w.work.exhausted || len(w.memo) >= maxMemoEntries {
		return
	}
	if w.memo == nil {
		w.memo = make(map[string]bool)
	}
	w.memo[f.key] = possible
}

// memoKey identifies a case at a level by the domains of the earlier constraints'
// slots, ignoring the order of equivalent slots.
func (w *solutionIter) memoKey(domains [][]int32, level int) string {
	var parts [][]byte
	for _, c := range w.constraints[:level] {
		for _, s := range c.slots {
			part := make([]byte, 0, 8+4*len(domains[s]))
			part = binary.BigEndian.AppendUint32(part, uint32(w.space.plan.slots[s].kind)) //nolint:gosec // an index
			part = binary.BigEndian.AppendUint32(part, uint32(len(domains[s])))            //nolint:gosec // few places
			for _, targetIdx := range domains[s] {
				part = binary.BigEndian.AppendUint32(part, uint32(targetIdx)) //nolint:gosec // an index
			}
			parts = append(parts, part)
		}
	}
	slices.SortFunc(parts, bytes.Compare)
	return string(binary.BigEndian.AppendUint32(bytes.Join(parts, nil), uint32(level))) //nolint:gosec // few conditions
}

// narrow is searchSpace.narrow, and charges for the large domains that it visits.
func (w *solutionIter) narrow(c *constraint, number int, domains [][]int32) ([][]int32, bool) {
	domains, ok := w.space.preselect(c, number, domains)
	if !ok {
		return nil, false
	}
	for _, s := range c.slots {
		if len(domains[s]) >= minIndexed {
			w.work.chargeVisits(len(domains[s]))
		}
	}
	return w.space.narrow(c, number, domains)
}

func (w *solutionIter) solver(domains [][]int32) solver {
	b := &problem{space: w.space, domains: domains, work: w.work}
	if part, targets := b.withoutUnusedTargets(); part != nil {
		return partSolver{part.solver(), targets}
	}
	return b.solver()
}

func (b *problem) solver() solver {
	b.work.chargeVisits(len(b.space.targets))
	if b.isUnconstrained() {
		return unconstrainedSolver{b.space.plan.allSlotIndexes}
	}
	if bins, exact := b.bins(); exact {
		return newMatchingSolver(b, bins)
	}
	return newPackingSolver(b)
}

// next returns the target of each slot in the next solution, or nil after the last.
// The result is valid until the next call.
func (w *solutionIter) next() []int32 {
	for {
		if w.inLeaf {
			if w.leaf.next(w.work) {
				for i := range w.frames {
					w.frames[i].found = true
				}
				return w.leaf.assigned
			}
			w.inLeaf = false
		}
		if len(w.frames) == 0 {
			return nil
		}
		f := &w.frames[len(w.frames)-1]
		if f.level == len(w.constraints) {
			w.leaf.start(f.domains, w.solver(f.domains))
			w.inLeaf = true
			w.frames = w.frames[:len(w.frames)-1]
			continue
		}
		c := &w.constraints[f.level]
		if f.next == c.numCases() {
			if !f.found {
				w.memoize(f, false)
			}
			w.frames = w.frames[:len(w.frames)-1]
			continue
		}
		if !w.work.step() {
			return nil
		}
		f.next++
		if domains, ok := w.narrow(c, f.next-1, f.domains); ok {
			w.push(domains, f.level+1)
		}
	}
}

// assignmentIter enumerates the solutions of one problem. The solver confirms every
// decision, so there are no dead ends.
type assignmentIter struct {
	domains  [][]int32
	solver   solver
	order    []int32
	assigned []int32
	cursor   []int32
	depth    int

	// needed, if not empty, is a range of targets of which a solution must use one.
	// lastChance is the last position whose slot can.
	needed     span
	lastChance int
}

func (l *assignmentIter) start(domains [][]int32, s solver) {
	n := len(domains)
	l.domains = domains
	l.solver = s
	l.order = s.order()
	l.depth = 0
	if len(l.assigned) != n {
		l.assigned, l.cursor = make([]int32, n), make([]int32, n)
	}
	clear(l.cursor)
	l.lastChance = n
	if l.needed != (span{}) {
		l.lastChance = n - 1
		for l.lastChance >= 0 && !slices.ContainsFunc(domains[l.order[l.lastChance]], l.needed.contains) {
			l.lastChance--
		}
	}
	if l.lastChance < 0 || !s.solvable() {
		l.depth = -1
	}
}

// mayTry reports whether a solution with the next decision can still use a needed target.
func (l *assignmentIter) mayTry(targetIdx int32) bool {
	if l.depth != l.lastChance || l.needed.contains(targetIdx) {
		return true
	}
	return slices.ContainsFunc(l.order[:l.depth], func(s int32) bool { return l.needed.contains(l.assigned[s]) })
}

func (l *assignmentIter) next(work *stepBudget) bool {
	n := len(l.order)
	if l.depth < 0 {
		return false
	}
	if l.depth == n { // resume after the previous solution
		l.depth--
		l.solver.undo(l.depth)
	}
	for l.depth < n {
		s := l.order[l.depth]
		if int(l.cursor[l.depth]) == len(l.domains[s]) {
			l.cursor[l.depth] = 0
			l.depth--
			if l.depth < 0 {
				return false
			}
			l.solver.undo(l.depth)
			continue
		}
		if !work.step() {
			return false
		}
		targetIdx := l.domains[s][l.cursor[l.depth]]
		l.cursor[l.depth]++
		if l.mayTry(targetIdx) && l.solver.decide(l.depth, targetIdx) {
			l.assigned[s] = targetIdx
			l.depth++
		}
	}
	return true
}
