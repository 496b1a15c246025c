package candidates

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file counts claims on machines that many pools serve, without loading all pools for each machine.

// hasManyPools reports whether it pays to omit pools from a count.
func (v *machineView) hasManyPools() bool {
	for _, pools := range v.sharedBy { //lint:sorted any one suffices
		if len(pools) > minWindowed {
			return v.toDecide.shared != 0
		}
	}
	return false
}

// enterWithFewPools is enter if there are many pools. It loads more of them while they would limit the machine's claims.
func (f *machineFiller) enterWithFewPools(top tree.Provider) bool {
	v := f.view
	f.omit, v.spares.doublings = omission{shared: firstWithSpares}, 0
	if !v.enter(top, f.omit) {
		return false
	}
	times, limitedByPools := v.boundWithLoadedPools()
	fits := times > 0 && v.satisfiable()
	for fits && limitedByPools && len(v.spares.partlyLoaded) > 0 {
		v.spares.doublings++
		v.enter(top, f.omit)
		times, limitedByPools = v.boundWithLoadedPools()
	}
	poolsHaveTraits := false
	for nodeIdx := v.to; int(nodeIdx) < len(v.nodes); nodeIdx++ {
		poolsHaveTraits = poolsHaveTraits || slices.ContainsFunc(v.requirementTests, func(test int32) bool { return v.passed(nodeIdx, test) })
	}
	// A machine that reaches a limit of its own has lost nothing by the claims of others on its pools.
	hasOwnLimit := !limitedByPools && !poolsHaveTraits && (fits || times == 0)
	f.contended = f.contended || (!hasOwnLimit && len(v.taken) > 0) || v.anyTaken(v.nodes[:v.to])
	f.roomsBefore = append(f.roomsBefore[:0], v.nodeRooms...)
	return true
}

// boundWithLoadedPools returns how many times the request can fit at most, and whether more pools might raise that.
func (v *machineView) boundWithLoadedPools() (times int64, limitedByPools bool) {
	bounds, _ := v.upperBounds()
	times = slices.Min(bounds)
	for nodeIdx := v.to; int(nodeIdx) < len(v.nodes); nodeIdx++ {
		for c, bound := range bounds {
			if bound == times && v.supplyOf(nodeIdx, int32(c)).present {
				return times, true
			}
		}
	}
	return times, false
}

// loadPoolsAgain loads the current machine with the pools that replace those which it has used up.
func (f *machineFiller) loadPoolsAgain(top tree.Provider) bool {
	ok := f.view.enter(top, f.omit)
	f.roomsBefore = append(f.roomsBefore[:0], f.view.nodeRooms...)
	return ok
}

// replaceShortPools must follow the claims on a machine of enterWithFewPools. It reports whether so many pools have run
// short that the next load selects others.
func (f *machineFiller) replaceShortPools() bool {
	v := f.view
	for i, n := range v.nodes {
		if !n.provider.HasTraitNumber(v.sharingTrait) {
			continue
		}
		v.loadRooms(n.provider, v.rooms)
		before := f.roomsBefore[i*len(v.classes):][:len(v.classes)]
		for c, wanted := range v.wanted {
			if v.rooms[c].Free < min(wanted, before[c].Free) {
				f.shortPools++
			}
		}
		copy(before, v.rooms) // so that another call does not count them again
	}
	if f.shortPools <= sparePools {
		return false
	}
	f.shortPools = 0
	clear(v.spares.selected)
	return true
}

// isAnyClassUsedUp reports whether all providers together have too little of some class left for another claim.
func (v *machineView) isAnyClassUsedUp() bool {
	for c, lacking := range v.wanted {
		for p := range v.state.ProvidersWithClass(v.classes[c].name, 0) {
			v.loadRooms(p, v.rooms)
			if lacking -= max(0, v.rooms[c].Free); lacking <= 0 {
				break
			}
		}
		if lacking > 0 {
			return true
		}
	}
	return false
}
