package candidates

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file selects the pools of firstWithSpares. A count uses up one pool after another, so it selects often. It
// therefore keeps the pools sorted into kinds, and reads only the first few of each kind again.

// sparePools is how many pools may run short before a count selects its pools again. Until then, enough of each kind remain.
const sparePools = 16

// sparePoolSelector has the state of the selections. The zero value is ready for use.
type sparePoolSelector struct {
	// doublings is how often the number of pools to load of each kind is doubled.
	doublings int
	// partlyLoaded has the aggregates of which the loaded machine lacks some pools.
	partlyLoaded []tree.UUID

	sorted   map[tree.UUID]*sortedPools
	selected map[spareSelection][]int32
}

type spareSelection struct {
	aggregate tree.UUID
	doublings int
}

// sortedPools has the pools of one aggregate, as indexes of plan.sharing. A pool that has lost capacity stays in its
// earlier kind until a selection reads it. That does no harm, because the pools before it can do all that it can.
type sortedPools struct {
	unique []int32
	kinds  []*spareKind
	byKey  map[string]*spareKind
}

type spareKind struct {
	key    string  // of appendKind
	enough int64   // how many to load, before doublings
	pools  []int32 // in ascending order
}

// sharedWithSpares is sharedIn for firstWithSpares.
func (v *machineView) sharedWithSpares(aggregate tree.UUID) []int32 {
	s, all := &v.spares, v.sharedBy[aggregate]
	if len(all) <= minWindowed {
		return all
	}
	if s.sorted == nil {
		s.sorted, s.selected = map[tree.UUID]*sortedPools{}, map[spareSelection][]int32{}
	}
	selection := spareSelection{aggregate, s.doublings}
	if s.selected[selection] == nil {
		v.clearCredits()
		if s.sorted[aggregate] == nil {
			s.sorted[aggregate] = &sortedPools{byKey: map[string]*spareKind{}}
			s.sorted[aggregate].add(v, all)
		}
		s.selected[selection] = s.sorted[aggregate].first(v, s.doublings)
	}
	few := s.selected[selection]
	if len(few) < len(all) && !slices.Contains(s.partlyLoaded, aggregate) {
		s.partlyLoaded = append(s.partlyLoaded, aggregate)
	}
	return few
}

// add puts each pool into the kind that it has now.
func (s *sortedPools) add(v *machineView, pools []int32) {
	for _, i := range pools {
		p := v.sharing[i].provider
		if v.isOnlyOfItsKind(p) {
			s.unique = append(s.unique, i)
			continue
		}
		key := v.kindOf(p)
		kind := s.byKey[key]
		if kind == nil {
			kind = &spareKind{key: key, enough: v.enoughOfKind(p) + sparePools}
			s.kinds, s.byKey[key] = append(s.kinds, kind), kind
		}
		at, _ := slices.BinarySearch(kind.pools, i)
		kind.pools = slices.Insert(kind.pools, at, i)
	}
}

// first returns enough of each kind.
func (s *sortedPools) first(v *machineView, doublings int) []int32 {
	for _, kind := range s.kinds { // a kind that add appends has only pools that it has just read
		s.add(v, kind.removeChanged(v, kind.enough<<doublings))
	}
	few := slices.Clone(s.unique)
	for _, kind := range s.kinds {
		few = append(few, kind.pools[:min(int64(len(kind.pools)), kind.enough<<doublings)]...)
	}
	return few
}

// removeChanged removes and returns the pools that are now of another kind, until the first n are known not to be.
func (k *spareKind) removeChanged(v *machineView, n int64) (changed []int32) {
	var same []int32
	for _, i := range k.pools {
		if int64(len(same)) == n {
			break
		}
		if v.kindOf(v.sharing[i].provider) == k.key {
			same = append(same, i)
		} else {
			changed = append(changed, i)
		}
	}
	k.pools = k.pools[len(changed):]
	copy(k.pools, same)
	return changed
}

// kindOf returns the result of appendKind for a sharing provider as it is now.
func (v *machineView) kindOf(p tree.Provider) string {
	supplies := make([]supply, len(v.classes))
	v.computeSupplies(p, v.rooms, supplies)
	return string(v.appendKind(nil, p, supplies))
}
