package scheduler

import (
	"container/heap"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file reads the running claims for a simulation. A forecast usually needs only the first few ends in a pool, so
// it reads a claim only when its hold shows that it may be the next to end.

// noteHolds lists the running claims that may matter.
func (sim *Simulation) noteHolds() {
	s := sim.in.State
	sim.classes, sim.outer = slices.Sorted(maps.Keys(sim.scheduler.classes)), map[tree.UUID]bool{}
	for _, g := range sim.scheduler.groups {
		for _, id := range g.entries[0].claim.within {
			sim.outer[id] = true
		}
	}
	atOnce := slices.Collect(maps.Keys(sim.outer))
	for id, hold := range endsAmong(s, sim.classes) {
		switch {
		case sim.outer[id]:
		case !s.HasOwnEnd(id, hold), hold.Until == 0 && sim.assumeEnds:
			atOnce = append(atOnce, id)
		case hold.Until == 0:
			sim.unreadOpen = append(sim.unreadOpen, id)
		default:
			sim.unread = append(sim.unread, ending{at: hold.Until, consumer: id})
		}
	}
	heap.Init(&sim.unread)
	sim.noteClaims(atOnce...)
}

// readEnds reads claims until endings begins with the earliest end, and has all ends at that time.
func (sim *Simulation) readEnds() {
	for len(sim.unread) > 0 && (len(sim.endings) == 0 || sim.unread[0].at <= sim.endings[0].at) {
		var next []tree.UUID
		for at := sim.unread[0].at; len(sim.unread) > 0 && sim.unread[0].at == at; heap.Pop(&sim.unread) {
			next = append(next, sim.unread[0].consumer)
		}
		sim.noteClaims(next...)
	}
}

// noteClaims adds the ends of some claims, or their starts if they have no declared end.
func (sim *Simulation) noteClaims(consumers ...tree.UUID) {
	s := sim.in.State
	isRequested := func(a tree.Allocation) bool { return slices.Contains(sim.classes, a.Class) }
	var added []ending
	for _, id := range consumers {
		c, exists := s.FindConsumer(id)
		if !exists || (!sim.outer[id] && !slices.ContainsFunc(c.Allocations(), isRequested)) {
			continue
		}
		switch end := sim.scheduler.expectedEnd(s, c, sim.in.At); {
		case end == never:
		case end != undeclared:
			added = append(added, endingOf(c, end))
		case sim.assumeEnds:
			added = append(added, ending{at: assumedEnd(c.CreatedAt(), sim.in.At), jobSince: c.CreatedAt(), consumer: id})
		case sim.in.At < c.CreatedAt()+hour:
			sim.openSince = append(sim.openSince, c.CreatedAt())
		}
	}
	slices.SortFunc(added, ending.compare)
	for _, e := range added {
		i, _ := slices.BinarySearchFunc(sim.endings, e, ending.compare)
		sim.endings = slices.Insert(sim.endings, i, e)
	}
}

// An endingHeap has the earliest ending first.
type endingHeap []ending

func (h endingHeap) Len() int           { return len(h) }
func (h endingHeap) Less(i, j int) bool { return h[i].at < h[j].at }
func (h endingHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }

// Push implements heap.Interface. It is never called.
func (h *endingHeap) Push(any) {}

// Pop drops the last ending.
func (h *endingHeap) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
