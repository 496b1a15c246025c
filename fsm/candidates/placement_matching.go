package candidates

// A solver reports, slot by slot, whether the decisions so far can be extended to a
// solution. Slots must be decided in the order that it specifies.
type solver interface {
	// order returns the order in which slots are decided.
	order() []int32
	// solvable reports whether any solution exists. Call it first.
	solvable() bool
	// decide assigns the target to the slot at the given position in the order, if
	// a solution includes this and all earlier decisions. It reports whether it
	// did.
	decide(position int, targetIdx int32) bool
	// undo reverts the last decision.
	undo(position int)
}

// unconstrainedSolver solves problems in which any slot can take any target in its
// domain.
type unconstrainedSolver struct{ slots []int32 }

func (u unconstrainedSolver) order() []int32         { return u.slots }
func (u unconstrainedSolver) solvable() bool         { return true }
func (u unconstrainedSolver) decide(int, int32) bool { return true }
func (u unconstrainedSolver) undo(int)               {}

// matchingSolver solves problems whose constraints are bins. It always holds a
// complete solution. A decision that differs from that solution needs one
// augmenting path, which fails only if no solution exists. Earlier decisions are
// part of the solution, so undoing one costs nothing.
type matchingSolver struct {
	*problem
	slots     []int32
	targetOf  []int32   // by slot: the solution; -1 while unassigned
	bins      [][]bin   // by target; nil if there are none
	firstBin  []int32   // by target: the number of its first bin
	binSlots  [][]int32 // by bin number: the slots in the bin
	visitedBy []uint32  // by bin number: the last path that visited the bin
	pathID    uint32
	fixed     int32 // slots with lower numbers are decided
}

func newMatchingSolver(b *problem, bins [][]bin) *matchingSolver {
	n := len(b.domains)
	backing := make([]int32, 2*n)
	m := &matchingSolver{problem: b, bins: bins, slots: backing[:n:n], targetOf: backing[n:]}
	for i := range m.slots {
		m.slots[i], m.targetOf[i] = int32(i), -1
	}
	total := int32(0)
	if bins != nil {
		m.firstBin = make([]int32, len(bins))
		for targetIdx := range bins {
			m.firstBin[targetIdx] = total
			total += int32(len(bins[targetIdx])) //nolint:gosec // few bins
		}
	}
	m.binSlots = make([][]int32, total)
	m.visitedBy = make([]uint32, total)
	return m
}

func (m *matchingSolver) order() []int32 { return m.slots }
func (m *matchingSolver) undo(int)       {}

// binFor returns the number and capacity of the bin that a slot occupies at a
// target. The number is -1 if it occupies none.
func (m *matchingSolver) binFor(s, targetIdx int32) (number, capacity int32) {
	if m.bins == nil {
		return -1, 0
	}
	for i := range m.bins[targetIdx] {
		if b := &m.bins[targetIdx][i]; b.has(s) {
			return m.firstBin[targetIdx] + int32(i), b.capacity
		}
	}
	return -1, 0
}

func (m *matchingSolver) assign(s, targetIdx, bin int32) {
	m.targetOf[s] = targetIdx
	if bin >= 0 {
		m.binSlots[bin] = append(m.binSlots[bin], s)
	}
}

func (m *matchingSolver) unassign(s int32) (targetIdx int32) {
	targetIdx = m.targetOf[s]
	if targetIdx < 0 {
		return targetIdx
	}
	m.targetOf[s] = -1
	if bin, _ := m.binFor(s, targetIdx); bin >= 0 {
		in := m.binSlots[bin]
		for i, x := range in {
			if x == s {
				in[i] = in[len(in)-1]
				m.binSlots[bin] = in[:len(in)-1]
				break
			}
		}
	}
	return targetIdx
}

func (m *matchingSolver) solvable() bool {
	for _, s := range m.slots {
		m.pathID++
		if !m.augment(s) {
			return false
		}
	}
	return true
}

// augment finds a target for an unassigned slot, moving other slots if necessary.
func (m *matchingSolver) augment(s int32) bool {
	if !m.work.step() {
		return false
	}
	for _, targetIdx := range m.domains[s] {
		bin, capacity := m.binFor(s, targetIdx)
		if bin < 0 || int32(len(m.binSlots[bin])) < capacity { //nolint:gosec // few slots
			m.assign(s, targetIdx, bin)
			return true
		}
	}
	for _, targetIdx := range m.domains[s] {
		bin, _ := m.binFor(s, targetIdx)
		if m.visitedBy[bin] != m.pathID && m.evictOne(bin) {
			m.assign(s, targetIdx, bin)
			return true
		}
	}
	return false
}

// evictOne moves one undecided slot out of a full bin, and reports whether it
// could.
func (m *matchingSolver) evictOne(bin int32) bool {
	m.visitedBy[bin] = m.pathID
	for i, t := range m.binSlots[bin] {
		if t < m.fixed {
			continue
		}
		previous := m.targetOf[t]
		m.targetOf[t] = -1
		if !m.augment(t) {
			m.targetOf[t] = previous
			continue
		}
		// A path never visits a bin twice, so this bin is unchanged.
		in := m.binSlots[bin]
		in[i] = in[len(in)-1]
		m.binSlots[bin] = in[:len(in)-1]
		return true
	}
	return false
}

func (m *matchingSolver) decide(position int, targetIdx int32) bool {
	s := m.slots[position]
	if m.targetOf[s] == targetIdx {
		return true
	}
	bin, capacity := m.binFor(s, targetIdx)
	if bin < 0 {
		m.unassign(s)
		m.assign(s, targetIdx, bin)
		return true
	}
	previous := m.unassign(s)
	if int32(len(m.binSlots[bin])) >= capacity { //nolint:gosec // few slots
		m.pathID++
		m.fixed = s + 1
		ok := m.evictOne(bin)
		if !ok {
			old, _ := m.binFor(s, previous)
			m.assign(s, previous, old)
			return false
		}
	}
	m.assign(s, targetIdx, bin)
	return true
}
