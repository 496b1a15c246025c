package candidates

import (
	"cmp"
	"iter"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

const sharingTrait = machinemark.Sharing

// findSharing registers the sharing providers that can supply a part of a kind and,
// if whole is set, those that can supply all of it.
func (p *plan) findSharing(whole bool) {
	trait, ok := p.state.TraitNumber(sharingTrait)
	if !ok {
		return
	}
	p.sharingTrait = trait
	rooms := make([]room, len(p.classes))
	for provider := range p.sharingProviders(trait) {
		index := int32(len(p.sharing)) //nolint:gosec // provider numbers have 32 bits
		p.loadRooms(provider, rooms)
		s := sharingProvider{provider: provider, fits: make([]bool, len(p.kinds))}
		fitsAny := false
		for k := range p.kinds {
			isPart := p.mayAddUp(k) && p.isSingle(provider, p.kinds[k].needs[0].class)
			if isPart || (whole && p.fits(k, provider, rooms, nil)) {
				s.fits[k], fitsAny = true, true
				p.kinds[k].shared = append(p.kinds[k].shared, index)
			}
		}
		if fitsAny {
			p.addSharing(s)
		}
	}
}

// sharingProviders iterates over the providers with the sharing trait, in the order of their numbers. If only
// their inventories can matter, it skips those without a requested class, and does not read many ids of another class.
func (p *plan) sharingProviders(trait uint32) iter.Seq[tree.Provider] {
	onlyInventories := len(p.requirements) == 0 && !slices.ContainsFunc(p.kinds, func(k kind) bool { return len(k.needs) == 0 })
	narrowed := p.state.Narrow()
	narrowed.Among(p.state.IndexOfTrait(trait))
	if onlyInventories {
		byClass := make([]tree.Index, len(p.classes))
		for i, c := range p.classes {
			byClass[i] = p.state.IndexOfClass(c.number)
		}
		narrowed.Among(byClass...)
	}
	return func(yield func(tree.Provider) bool) {
		for provider := range narrowed.Providers(0) {
			hasClass := func(c class) bool { _, _, ok := provider.FreeOf(c.number); return ok }
			if provider.HasTraitNumber(trait) && (!onlyInventories || slices.ContainsFunc(p.classes, hasClass)) && !yield(provider) {
				return
			}
		}
	}
}

// includeAllSharing registers all of sharingProviders, including those with no free
// capacity.
func (p *plan) includeAllSharing() {
	fitting := p.sharing
	p.sharing, p.sharedBy = nil, nil
	if trait, ok := p.state.TraitNumber(sharingTrait); ok {
		for provider := range p.sharingProviders(trait) {
			p.addSharing(sharingProvider{provider: provider})
		}
	}
	for _, k := range p.kinds { // their indexes must lead to the same providers as before
		for i, old := range k.shared {
			index, _ := slices.BinarySearchFunc(p.sharing, fitting[old], compareSharing)
			k.shared[i] = int32(index) //nolint:gosec // provider numbers have 32 bits
		}
	}
}

// compareSharing is the order of plan.sharing.
func compareSharing(a, b sharingProvider) int {
	return cmp.Compare(a.provider.Number(), b.provider.Number())
}

// addSharing registers a provider that serves the members of its aggregates.
func (p *plan) addSharing(s sharingProvider) {
	index := int32(len(p.sharing)) //nolint:gosec // provider numbers have 32 bits
	p.sharing = append(p.sharing, s)
	if p.sharedBy == nil {
		p.sharedBy = make(map[tree.UUID][]int32)
	}
	s.provider.EachAggregate(func(a tree.UUID) bool {
		p.sharedBy[a] = append(p.sharedBy[a], index)
		return true
	})
}

// sharedWith returns the sharing providers that are in an aggregate with any of the
// members, in order. It reuses the memory of buf.
func sharedWith(members []tree.Provider, sharedIn func(aggregate tree.UUID) []int32, buf []int32) []int32 {
	all, added := buf[:0], map[tree.UUID]bool{}
	for _, m := range members {
		m.EachAggregate(func(a tree.UUID) bool {
			if shared := sharedIn(a); shared != nil && !added[a] {
				all, added[a] = append(all, shared...), true
			}
			return true
		})
	}
	slices.Sort(all)
	return slices.Compact(all)
}
