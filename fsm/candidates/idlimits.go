package candidates

import (
	"cmp"
	"math"

	"github.com/treenode/treenode/fsm/tree"
)

// CheckIDLimits returns the rejection that a claim of the request for some consumers would get for too many ids,
// whichever providers it took. It returns nil if there is none.
func (r *Request) CheckIDLimits(s *tree.State, consumers int) *tree.Error {
	return r.checkIDLimits(s, consumers, 0)
}

// checkAddedIDs is CheckIDLimits for what an amendment adds, together with the ids that the claim keeps.
func (m *amender) checkAddedIDs() *tree.Error {
	var kept int64
	for _, h := range m.holdings {
		if h.provider.IDs(h.class) != "" {
			kept += h.amount
		}
	}
	return m.Request.checkIDLimits(m.state, 1, kept)
}

func (r *Request) checkIDLimits(s *tree.State, consumers int, kept int64) *tree.Error {
	if !s.HasIDs() {
		return nil
	}
	check := func(maxProviders int) *tree.Error {
		var ids int64
		for _, g := range r.Groups {
			for _, res := range g.Resources {
				ids += idsNeeded(s, res, maxProviders)
			}
		}
		return cmp.Or(tree.CheckConsumerIDs(kept+ids), tree.CheckUnnamedIDs(ids*int64(consumers)))
	}
	// Only a request that might be rejected is worth reading all providers of its classes.
	if check(1) == nil {
		return nil
	}
	return check(math.MaxInt)
}

// idsNeeded returns the part of an amount that only numbered inventories can supply. If it stops after maxProviders
// providers, it assumes that the others are numbered, so the result may be too high.
func idsNeeded(s *tree.State, res Resource, maxProviders int) int64 {
	class, _ := s.ClassNumber(res.Class)
	left, hasNumbered := res.Amount, false
	for p := range s.ProvidersWithClass(res.Class, 0) {
		if p.IDs(res.Class) != "" {
			hasNumbered = true
		} else {
			_, capacity, _ := p.FreeOf(class)
			left -= capacity
		}
		if maxProviders--; left <= 0 || maxProviders == 0 {
			return max(left, 0)
		}
	}
	if !hasNumbered {
		return 0
	}
	return left
}
