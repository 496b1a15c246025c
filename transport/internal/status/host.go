package status

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// hostFinder finds the machine that a GPU belongs to.
type hostFinder struct {
	// machineTraits mark a machine, and numaTraits a NUMA node.
	machineTraits, numaTraits []uint32
	// unmarked caches looksLikeHost by provider number.
	unmarked map[uint32]bool
}

func newHostFinder(s *tree.State) hostFinder {
	numbers := func(names ...string) (known []uint32) {
		for _, name := range names {
			if n, ok := s.TraitNumber(name); ok {
				known = append(known, n)
			}
		}
		return known
	}
	return hostFinder{numbers("COMPUTE_NODE", "CUSTOM_HOST"), numbers("HW_NUMA_ROOT"), map[uint32]bool{}}
}

func (f hostFinder) isMarked(p tree.Provider) bool {
	return slices.ContainsFunc(f.machineTraits, p.HasTraitNumber)
}

// hostOf returns the nearest provider that is marked as a machine, starting at p. In a tree without
// marks, it returns the highest ancestor that has an inventory or NUMA nodes. Failing that, a provider of
// nothing but one GPU belongs to its parent, and any other is a host itself.
func (f hostFinder) hostOf(p tree.Provider) tree.Provider {
	for a, ok := p, true; ok; a, ok = a.Parent() {
		if f.isMarked(a) {
			return a
		}
	}
	host := p
	if parent, ok := p.Parent(); ok && countClasses(p) == 1 && p.Inventories()[0].Total == 1 {
		host = parent
	}
	for a, ok := p.Parent(); ok; a, ok = a.Parent() {
		if f.looksLikeHost(a) {
			host = a
		}
	}
	return host
}

func (f hostFinder) looksLikeHost(p tree.Provider) bool {
	is, ok := f.unmarked[p.Number()]
	if ok {
		return is
	}
	is = countClasses(p) > 0
	for child := range p.Children() {
		if is = is || slices.ContainsFunc(f.numaTraits, child.HasTraitNumber); is {
			break
		}
	}
	f.unmarked[p.Number()] = is
	return is
}
