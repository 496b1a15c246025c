package candidates

import (
	"math"
	"slices"
)

// This file counts claims on a large machine in linear time. It fills subtrees in the order
// in which descend would choose them. Each search sees only a window: the first few nodes
// that can still supply each part of the request. If the window has no candidate, it grows.

const (
	minWindow   = 8  // nodes for each part of a request
	minWindowed = 64 // a smaller machine is simply loaded again for each claim
	// maxFillDepth is the depth below which subtrees are not filled one by one, because
	// each window has all ancestors.
	maxFillDepth = 4 * ordinaryDepth
)

// usableNodes lists the nodes that meet a condition, which never holds again once it has failed.
type usableNodes struct {
	usable func(nodeIdx int32) bool
	skip   []int32 // by node: if not 0, no node from it up to this one is usable
	// essential means that the request does not fit without such a node.
	essential bool
}

// appendFirst appends up to limit usable nodes of a span, and reports whether it has more.
func (u *usableNodes) appendFirst(to []int32, in span, limit int) (_ []int32, more bool) {
	for at := in.from; at < in.to; at++ {
		start := at
		for at < in.to && (u.skip[at] != 0 || !u.usable(at)) {
			at = max(at+1, u.skip[at])
		}
		for start < at {
			next := max(start+1, u.skip[start])
			u.skip[start] = at
			start = next
		}
		if at >= in.to || limit == 0 {
			return to, at < in.to
		}
		to = append(to, at)
		limit--
	}
	return to, false
}

// windowFiller fills the machine that a machineFiller has loaded.
type windowFiller struct {
	*machineFiller
	parts    []usableNodes
	selected []int32 // the nodes in the window, in order
	window   *machineView
	times    int64
}

// fillInWindows is fillOneByOne for a large machine.
func (f *machineFiller) fillInWindows() int64 {
	v := f.view
	w := &windowFiller{machineFiller: f, window: newMachineView(v.machinePlan, v.work)}
	w.window.things = v.things
	add := func(essential bool, usable func(nodeIdx int32) bool) {
		w.parts = append(w.parts, usableNodes{usable, make([]int32, len(v.nodes)), essential})
	}
	for k := range int32(len(v.kinds)) { //nolint:gosec // bounded by check
		if v.kinds[k].group.Suffix != "" {
			add(true, func(nodeIdx int32) bool { return v.fitsKind(nodeIdx, k) })
		}
	}
	for i, d := range v.demands {
		usable := func(nodeIdx int32) bool {
			s := v.supplyOf(nodeIdx, d.class)
			isPart := !d.indivisible && s.minAmount < d.amount
			return v.canSupply(nodeIdx, int32(i)) && (s.allows(d.amount) || (isPart && v.addsUp(nodeIdx, d.class))) //nolint:gosec // few demands
		}
		add(true, usable)
		for _, r := range v.openRequirements {
			add(false, func(nodeIdx int32) bool { return v.passed(nodeIdx, v.requirementTests[r]) && usable(nodeIdx) })
		}
	}
	v.computePrefixSums()
	w.fillSubtree(v.from, 0)
	return w.times
}

// fillSubtree claims all that fits in each child, fullest first, and then in the whole subtree.
// A claim makes its own child fuller and leaves the others as they were, so the order holds.
func (w *windowFiller) fillSubtree(subtree int32, depth int) {
	v := w.view
	if depth < maxFillDepth {
		for _, child := range v.fullestFirst(subtree) {
			w.fillSubtree(child, depth+1)
		}
	}
	for size := minWindow; w.times < math.MaxInt32 && w.work.step(); {
		possible, mayGrow := w.selectNodes(subtree, size)
		switch {
		case possible && w.window.satisfy(w.loadWindow(subtree), false, &w.c):
			w.times += v.takeAll(&w.c, v.rooms)
			for _, nodeIdx := range w.selected {
				v.loadSupplies(int(nodeIdx))
			}
		case possible && mayGrow:
			size *= 2
		default:
			return
		}
	}
}

// selectNodes fills w.selected with a subtree's top, its ancestors, and for each part up to size
// nodes of the subtree and size shared ones. It reports whether they might have a candidate.
func (w *windowFiller) selectNodes(subtree int32, size int) (possible, mayGrow bool) {
	v := w.view
	w.selected = w.selected[:0]
	for up := subtree; up >= 0; up = v.nodes[up].parent {
		w.selected = append(w.selected, up)
	}
	above := len(w.selected)
	isMachine := subtree == v.from
	subtreeUsable := isMachine
	for i := range w.parts {
		part, before := &w.parts[i], len(w.selected)
		var moreInside, moreShared bool
		w.selected, moreInside = part.appendFirst(w.selected, span{subtree, v.nodes[subtree].end}, size)
		subtreeUsable = subtreeUsable || len(w.selected) > before
		w.selected, moreShared = part.appendFirst(w.selected, span{v.to, int32(len(v.nodes))}, size) //nolint:gosec // provider numbers have 32 bits
		if part.essential && len(w.selected) == before && !slices.ContainsFunc(w.selected[:above], part.usable) {
			return false, false
		}
		// Otherwise each subtree would read all shared providers before it gives up.
		mayGrow = mayGrow || moreInside || (moreShared && isMachine)
	}
	slices.Sort(w.selected)
	w.selected = slices.Compact(w.selected)
	return subtreeUsable, mayGrow
}

// loadWindow copies the selected nodes to w.window, and returns the subtree's index there.
// All nodes below the subtree's top become its children.
func (w *windowFiller) loadWindow(subtree int32) int32 {
	v, to := w.view, w.window
	top := indexOf(w.selected, subtree)
	to.from, to.to = v.from, indexOf(w.selected, v.to)
	to.openRequirements = v.openRequirements
	to.nodes, to.passes = to.nodes[:0], to.passes[:0]
	to.supplies, to.nodeRooms = to.supplies[:0], to.nodeRooms[:0]
	nt, nc := len(v.tests), len(v.classes)
	for i, nodeIdx := range w.selected {
		n := node{provider: v.nodes[nodeIdx].provider, parent: top, end: int32(i) + 1}
		if nodeIdx <= subtree {
			n.parent, n.end = int32(i)-1, to.to
		} else if nodeIdx >= v.to {
			n.parent = -1
		}
		to.nodes = append(to.nodes, n)
		to.passes = append(to.passes, v.passes[int(nodeIdx)*nt:][:nt]...)
		to.supplies = append(to.supplies, v.supplies[int(nodeIdx)*nc:][:nc]...)
		to.nodeRooms = append(to.nodeRooms, v.roomsOf(nodeIdx)...)
	}
	w.work.chargeVisits(len(to.nodes))
	return top
}
