package waitqueue

import (
	"errors"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// maxCopiedProviders limits the copy of the state that an exact test needs. On a larger farm, a
// claim for several consumers is only compared with the total capacity.
const maxCopiedProviders = 250_000

// neverFits reports whether an entry's claim is known not to fit even if nothing were claimed
// and everything were in service.
func (r *round) neverFits(e *Entry) (never bool) {
	sh := e.group.shape
	if sh.feasible {
		return false
	}
	r.throttled(&r.firstPlans, func() {
		never = !feasible(r.base, r.at, e.claim)
		sh.feasible, sh.checked = !never, r.now()
	})
	return never
}

// feasible reports whether c could fit on idle machines. It tries the cheap tests first, and returns
// true if in doubt.
func feasible(s *tree.State, at tree.Time, c *Claim) bool {
	for _, res := range c.amounts {
		if !hasCapacity(s, res) {
			return false
		}
	}
	choice := c.search()
	choice.Request.Avoid = nil // avoided providers become usable again
	if choice.Request.Rules != candidates.PerClass {
		e, err := candidates.Explain(s, &choice.Request)
		if err != nil || e.GaveUp {
			return true
		}
		machines := e.Found + e.Taken + e.OutOfService
		if machines == 0 && e.Never > 0 && choice.Request.Rules == candidates.OneMachine {
			return false
		}
		if machines > 0 && len(choice.Consumers) == 1 && choice.Level == "" {
			return true
		}
	}
	if s.NumProviders() > maxCopiedProviders {
		return true
	}
	idle, err := idleCopy(s)
	if err != nil {
		return true
	}
	_, _, err = candidates.Choose(idle, at, choice)
	_, noRoom := errors.AsType[*candidates.NoRoom](err)
	return !noRoom
}

// hasCapacity reports whether all providers together have an amount.
func hasCapacity(s *tree.State, res candidates.Resource) bool {
	missing := res.Amount
	for p := range s.ProvidersWithClass(res.Class, 0) {
		inventory, _ := p.Inventory(res.Class)
		if missing -= inventory.Capacity(); missing <= 0 {
			return true
		}
	}
	return false
}

// idleCopy returns the providers of s, all in service and with no claims or limits.
func idleCopy(s *tree.State) (*tree.State, error) {
	b := tree.NewBuilder(s.Meta(), tree.InTurn)
	for class := range s.ClassRecords() {
		b.AddClass(class)
	}
	for trait := range s.TraitRecords() {
		b.AddTrait(trait)
	}
	disabled, _ := s.TraitNumber(tree.DisabledTrait)
	for p := range s.ProviderRecords() {
		inventories := make([]tree.InventoryRecord, len(p.Inventories))
		for i, inventory := range p.Inventories {
			inventories[i] = tree.InventoryRecord{Class: inventory.Class, Inventory: inventory.Inventory}
		}
		var traits []uint32
		for _, trait := range p.Traits {
			if trait != disabled {
				traits = append(traits, trait)
			}
		}
		p.Inventories, p.Traits = inventories, traits
		b.AddProvider(p)
	}
	return b.Build()
}
