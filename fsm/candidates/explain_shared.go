package candidates

import "github.com/treenode/treenode/fsm/tree"

// A sharedRole is a way in which one sharing provider of an aggregate can matter to an explanation. Among the providers
// that fail the same criteria, only the one with the least shortage matters, and those that could supply the most of
// a need.
type sharedRole struct {
	aggregate                tree.UUID
	kind, need               int // need is -1 for the least shortage
	fails, unmetRequirements uint64
}

// findShared examines the sharing providers. It lists in e.sharedBy only the best for each role, so that the cost of a
// tree does not depend on the number of pools that serve it.
func (e *explainer) findShared() {
	trait, ok := e.state.TraitNumber(sharingTrait)
	if !ok {
		return
	}
	type holder struct {
		index int32
		score int64
	}
	best := map[sharedRole]holder{}
	e.state.IndexOfTrait(trait).Each(0, func(number uint32) bool {
		provider, _ := e.state.ByNumber(number)
		index, check := int32(len(e.shared)), e.examine(provider, providerCheck{}) //nolint:gosec // provider numbers have 32 bits
		e.shared = append(e.shared, check)
		offer := func(kind, need int, score int64) {
			provider.EachAggregate(func(a tree.UUID) bool {
				role := sharedRole{a, kind, need, check.fails[kind], check.unmetRequirements}
				if old, taken := best[role]; !taken || score > old.score {
					best[role] = holder{index, score}
				}
				return true
			})
		}
		for k := range e.kinds {
			offer(k, -1, -e.shortage(k, &check))
			for i, n := range e.plan.kinds[k].needs {
				if amount := lowerAmountOn(provider, e.plan.classes[n.class].number, n.amount); amount > 0 {
					offer(k, i, amount)
				}
			}
		}
		return true
	})
	e.sharedBy = map[tree.UUID][]int32{}
	for role, h := range best { //lint:sorted examineReachable sorts the indexes
		e.sharedBy[role.aggregate] = append(e.sharedBy[role.aggregate], h.index)
	}
}

// lowerAmountOn returns the largest amount below wanted that a provider could supply, or 0 if there is none.
func lowerAmountOn(p tree.Provider, class uint32, wanted int64) int64 {
	room, ok := p.FreeCapacityOf(class)
	if !ok {
		return 0
	}
	amount := min(room.Free, room.MaxUnit, wanted-1)
	if amount -= amount % room.StepSize; amount < room.MinUnit {
		return 0
	}
	return amount
}
