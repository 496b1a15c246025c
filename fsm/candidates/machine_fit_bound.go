package candidates

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file shows that a count is exact although machines have competed for providers.

// classSupply is what some providers can supply of one class.
type classSupply struct {
	usable map[uint32]int64 // by provider, before the count's claims
	total  int64            // the sum of usable
	left   int64            // of total, after the count's claims
	// isCounted is set once maxTimes has counted the providers as used up.
	isCounted bool
}

// poolsView identifies the pools of an aggregate, together with all that makes machines differ in what they can take of them.
type poolsView struct {
	aggregate    tree.UUID
	requirements string
	amongThings  bool
}

// supplyReader reads the supplies of one machine after another. It reads the pools of a large aggregate once for all of them.
type supplyReader struct {
	view  *machineView
	omit  omission
	taken map[uint32][]int64           // the count's claims
	pools map[poolsView][]*classSupply // by class
}

// maxTimes returns a count that no division of the providers among the machines can exceed. It must be called after fill.
//
// For each class, it splits the machines in two. Those on which fill has used the class up can together get no more than
// their providers have, each counted once. Each of the others can get no more than it would if it were the only machine.
func (f *machineFiller) maxTimes(machines *machineIter) int64 {
	v := f.view
	reader := supplyReader{view: v, taken: v.taken, pools: map[poolsView][]*classSupply{}}
	if f.manyPools {
		reader.omit.shared = firstWithSpares
	}
	v.taken, v.spares = nil, sparePoolSelector{}
	var allAlone int64
	othersAlone := make([]int64, len(v.classes))
	usedUp := make([]map[uint32]int64, len(v.classes)) // by class and provider: the usable amount
	for c := range usedUp {
		usedUp[c] = map[uint32]int64{}
	}
	for top, ok := machines.next(); ok && f.work.step(); top, ok = machines.next() {
		if !v.enter(top, reader.omit) {
			continue
		}
		bounds, simple := v.upperBounds()
		if slices.Min(bounds) == 0 || (!simple && !v.bestCandidate(&f.c)) {
			continue
		}
		parts := reader.read(top)
		left := make([]int64, len(v.classes))
		for c, wanted := range v.wanted {
			var total int64
			for _, part := range parts {
				total, left[c] = total+part[c].total, left[c]+part[c].left
			}
			if total > parts[0][c].total { // bounds[c] lacks the pools that were not loaded
				bounds[c] = total / wanted
			}
		}
		alone := slices.Min(bounds)
		allAlone += alone
		for c, wanted := range v.wanted {
			if left[c] >= wanted {
				othersAlone[c] += alone
				continue
			}
			for _, part := range parts {
				part[c].countIn(usedUp[c])
			}
		}
	}
	times := allAlone
	for c, wanted := range v.wanted {
		var sum int64
		for _, amount := range usedUp[c] { //lint:sorted a sum
			sum += amount
		}
		times = min(times, othersAlone[c]+sum/wanted)
	}
	return times
}

// countIn raises the amount of each provider in usedUp to what s has.
func (s *classSupply) countIn(usedUp map[uint32]int64) {
	if s.isCounted {
		return
	}
	s.isCounted = true
	for number, amount := range s.usable { //lint:sorted each changes only its own element
		usedUp[number] = max(usedUp[number], amount)
	}
}

// read returns the supplies of the loaded machine, by part and class. Each aggregate that is only partly loaded is a
// part, and the first part has all other providers. Parts may overlap, which only loosens the bound. It may load the machine again.
func (r *supplyReader) read(top tree.Provider) [][]*classSupply {
	v := r.view
	aggregates := slices.Clone(v.spares.partlyLoaded)
	isPoolOf := func(p tree.Provider, of ...tree.UUID) bool { return p.HasTraitNumber(v.sharingTrait) && inAny(p, of) }
	// The machine may take more of its own pools than others can, so the first part has them too.
	parts := [][]*classSupply{r.sum(func(nodeIdx int32) bool { return nodeIdx < v.to || !isPoolOf(v.nodes[nodeIdx].provider, aggregates...) })}
	if len(aggregates) == 0 {
		return parts
	}
	v.assignForcedRequirements()
	key := poolsView{requirements: fmt.Sprint(v.openRequirements, v.requirementOwners), amongThings: v.amongThings()}
	v.requirementOwners = v.requirementOwners[:0]
	for _, key.aggregate = range aggregates {
		if r.pools[key] == nil {
			if len(v.spares.partlyLoaded) > 0 {
				v.enter(top, omission{})
			}
			r.pools[key] = r.sum(func(nodeIdx int32) bool { return isPoolOf(v.nodes[nodeIdx].provider, key.aggregate) })
		}
		parts = append(parts, r.pools[key])
	}
	return parts
}

// sum returns the supply of each class among the loaded nodes that meet a condition.
func (r *supplyReader) sum(includes func(nodeIdx int32) bool) []*classSupply {
	v := r.view
	all := make([]*classSupply, len(v.classes))
	for c := range all {
		s := &classSupply{usable: map[uint32]int64{}}
		for i, usable := range v.usableByNode(int32(c)) {
			if usable == 0 || !includes(int32(i)) {
				continue
			}
			number := v.nodes[i].provider.Number()
			s.usable[number] = usable
			s.total += usable
			s.left += usable
			if amounts := r.taken[number]; amounts != nil {
				s.left -= min(usable, amounts[c])
			}
		}
		all[c] = s
	}
	return all
}

// usableByNode returns how much of a class any number of claims could take from each node, at most.
func (v *machineView) usableByNode(class int32) []int64 {
	usable := make([]int64, len(v.nodes))
	v.assignForcedRequirements()
	for slotIdx := range v.slots {
		s, demandIdx := &v.slots[slotIdx], v.demandOf(slotIdx)
		for _, n := range s.needs {
			for i := 0; n.class == class && i < len(usable); i++ {
				amount, _ := v.usableAmount(s, n, demandIdx, int32(i))
				usable[i] = min(usable[i]+amount, max(0, v.roomsOf(int32(i))[class].Free))
			}
		}
	}
	v.requirementOwners = v.requirementOwners[:0]
	return usable
}
