package status

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

// hostFinder finds the machine that a GPU belongs to.
type hostFinder struct {
	// machineTraits mark a machine, and numaTraits a NUMA node.
	machineTraits, numaTraits []uint32
	// unmarked caches the results of looksLikeHost by provider number.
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
	return hostFinder{numbers(machinemark.ComputeNode, machinemark.CustomHost), numbers("HW_NUMA_ROOT"), map[uint32]bool{}}
}

func (f hostFinder) isMarked(p tree.Provider) bool {
	return slices.ContainsFunc(f.machineTraits, p.HasTraitNumber)
}

// hostOf returns the machine that p belongs to. That is the nearest provider with a machine trait,
// starting at p, or else the highest ancestor that has an inventory or NUMA nodes. If there is
// neither, it is p's parent if p offers only one GPU, and otherwise p itself.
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
	result, ok := f.unmarked[p.Number()]
	if ok {
		return result
	}
	result = countClasses(p) > 0
	for child := range p.Children() {
		if result = result || slices.ContainsFunc(f.numaTraits, child.HasTraitNumber); result {
			break
		}
	}
	f.unmarked[p.Number()] = result
	return result
}
