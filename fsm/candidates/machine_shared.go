package candidates

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// This file decides which sharing providers a search omits; see "Shared pools" in the package comment.

// sharedOmission is the purpose for which the loaded sharing providers must suffice. The zero value omits none.
type sharedOmission uint8

const (
	// firstOfKind suffices to decide whether a machine has a candidate, and to choose among pools with one parent.
	firstOfKind sharedOmission = iota + 1
	// firstByParent suffices to choose among any pools. Those inside a machine can't serve its other branches, so
	// they must not displace those outside.
	firstByParent
	// largestOfKind adds the pools from which an explanation takes its amounts.
	largestOfKind
	// firstWithSpares suffices to decide until more than sparePools of them have run short.
	firstWithSpares
)

type sharedSelection struct {
	aggregate tree.UUID
	omit      sharedOmission
}

// sharedPool is an index of plan.sharing, with that provider's supply of each class.
type sharedPool struct {
	index    int32
	supplies []supply
}

// poolKind has the sharing providers of one aggregate that the request can't tell apart.
type poolKind struct {
	lacking int64        // how many more to load
	all     []sharedPool // only for largestOfKind
}

// sharedIn returns the indexes of the sharing providers to load for an aggregate, in any order and with repetitions.
func (v *machineView) sharedIn(aggregate tree.UUID, omit sharedOmission) []int32 {
	all := v.sharedBy[aggregate]
	if omit == 0 || len(all) <= maxMisses {
		return all
	}
	if omit == firstWithSpares {
		return v.sharedWithSpares(aggregate)
	}
	selection := sharedSelection{aggregate, omit}
	if v.fewShared[selection] == nil {
		v.fewShared[selection] = v.selectShared(all, omit)
	}
	return v.fewShared[selection]
}

// selectShared returns enough of each kind among some sharing providers.
func (v *machineView) selectShared(all []int32, omit sharedOmission) (few []int32) {
	v.clearCredits()
	kinds, supplies := map[string]*poolKind{}, make([]supply, len(v.classes))
	var key []byte
	for _, i := range all {
		p := v.sharing[i].provider
		if v.isOnlyOfItsKind(p) {
			few = append(few, i)
			continue
		}
		v.computeSupplies(p, v.rooms, supplies)
		key = v.appendKind(key[:0], p, supplies)
		if omit == firstByParent {
			key = binary.BigEndian.AppendUint32(key, p.ParentNumber())
		}
		kind := kinds[string(key)]
		if kind == nil {
			kind = &poolKind{lacking: v.enoughOfKind(p)}
			kinds[string(key)] = kind
		}
		if kind.lacking > 0 {
			kind.lacking--
			few = append(few, i)
		}
		if omit == largestOfKind {
			kind.all = append(kind.all, sharedPool{i, slices.Clone(supplies)})
		}
	}
	for _, kind := range kinds { //lint:sorted sharedWith sorts the indexes
		few = v.appendLargest(few, kind.all)
	}
	return few
}

// isOnlyOfItsKind reports whether the request can observe more of a sharing provider than appendKind records. Whether
// it has a named id is the result of a test, so appendKind records that.
func (v *machineView) isOnlyOfItsKind(p tree.Provider) bool {
	_, distinct := slices.BinarySearch(v.distinctPools, p.Number())
	return distinct || (v.gpus != nil && p.HasClass(gpu.Class))
}

// appendKind appends what the request can observe of a sharing provider: which tests it passes, and which amounts
// it can supply, now and if nothing were claimed.
func (v *machineView) appendKind(key []byte, p tree.Provider, supplies []supply) []byte {
	add := func(facts ...bool) {
		var bits byte
		for i, holds := range facts {
			if holds {
				bits |= 1 << i
			}
		}
		key = append(key, bits)
	}
	for _, test := range v.tests {
		add(test.Check(p))
	}
	for k := range v.kinds {
		for _, n := range v.kinds[k].needs {
			add(supplies[n.class].allows(n.amount), supplies[n.class].allowsIfReleased(n.amount))
		}
	}
	for c, s := range supplies {
		single := v.isSingle(p, int32(c))
		add(s.present, single, s.maxAmount >= s.minAmount, s.maxIfReleased >= s.minAmount, s.minAmount == 1 && s.step == 1)
		if single { // it adds up with others, so its exact amounts matter
			for _, n := range [...]int64{s.minAmount, s.maxAmount, s.step, s.maxIfReleased} {
				key = binary.AppendVarint(key, n)
			}
		}
	}
	return key
}

// enoughOfKind is enoughTwins for a sharing provider. Only single things add up, so each slot takes at most one pool.
// One more may be the machine itself.
func (m *machinePlan) enoughOfKind(p tree.Provider) int64 {
	for c := range int32(len(m.classes)) { //nolint:gosec // bounded by check
		if m.isSingle(p, c) {
			return m.enoughTwins(p)
		}
	}
	return int64(len(m.slots)) + 1
}

// appendLargest appends the pools of one kind that have the most of a class, now or if nothing were claimed, and those that
// come nearest to a suffixed group. It takes one for each slot, because groupFailures may use up the others.
func (v *machineView) appendLargest(to []int32, pools []sharedPool) []int32 {
	appendBest := func(cost func(supplies []supply) [3]int64) {
		type ranked struct {
			cost  [3]int64
			index int32
		}
		var best []ranked
		for _, p := range pools {
			r := ranked{cost(p.supplies), p.index}
			at, _ := slices.BinarySearchFunc(best, r, func(a, b ranked) int {
				return cmp.Or(compareDistances(a.cost, b.cost), cmp.Compare(a.index, b.index))
			})
			best = slices.Insert(best, at, r)[:min(len(best)+1, len(v.slots))]
		}
		for _, r := range best {
			to = append(to, r.index)
		}
	}
	for c := range v.classes {
		appendBest(func(s []supply) [3]int64 { return [3]int64{-s[c].maxAmount} })
		appendBest(func(s []supply) [3]int64 { return [3]int64{-s[c].maxIfReleased} })
	}
	for _, kind := range v.kinds {
		if kind.group.Suffix != "" {
			appendBest(func(s []supply) [3]int64 { return amountDistance(kind.needs, s) })
		}
	}
	return to
}
