package tree

import (
	"cmp"
	"math"
	"slices"
)

// treeFree is the total free capacity of one class on some providers of a tree.
type treeFree struct {
	root, class uint32
	free        int32 // saturates at math.MaxInt32
}

// freeSummary is the free capacity of a block of consecutively numbered providers. Searches compute it
// lazily and cache it with the block, so claims pay nothing and only modified blocks are recomputed.
type freeSummary []treeFree

func summarizeFree(records []*provider) *freeSummary {
	all := make(freeSummary, 0, 2*len(records))
	from := 0 // index of the current tree's first entry
	for _, p := range records {
		if p == nil {
			continue
		}
		if len(all) > from && all[from].root != p.root {
			from = len(all)
		}
		for i := range p.inventories {
			inv := &p.inventories[i]
			free := inv.capacity() - inv.used
			if free <= 0 {
				continue
			}
			at := from + slices.IndexFunc(all[from:], func(r treeFree) bool { return r.class == inv.class })
			if at < from {
				at, all = len(all), append(all, treeFree{root: p.root, class: inv.class})
			}
			all[at].free = addFree(all[at].free, free)
		}
	}
	all = slices.Clone(all)
	return &all
}

func addFree(a int32, b int64) int32 {
	return int32(min(int64(a)+min(b, math.MaxInt32), math.MaxInt32)) //nolint:gosec // bounded
}

// ClassAmount is an amount of the class with the given number.
type ClassAmount struct {
	Class  uint32
	Amount int64
}

// TreesWith returns the root numbers, ascending, of the trees whose total free capacity covers all the
// amounts. Amounts saturate at math.MaxInt32. It is a prefilter for searches over many trees.
func (s *State) TreesWith(amounts []ClassAmount) []uint32 {
	trees := s.IndexOfRoots().Len()
	l := treeList{make([]uint32, 0, trees), make([]int32, 0, trees*len(amounts)), true}
	s.providers.m.EachSummary(summarizeFree, func(summary *freeSummary) {
		for _, r := range *summary {
			for i := range amounts {
				if amounts[i].Class == r.class {
					l.add(r.root, i, len(amounts), r.free)
				}
			}
		}
	})
	if !l.sorted {
		l.merge(len(amounts))
	}
	matching := l.roots[:0]
next:
	for at, root := range l.roots {
		for i := range amounts {
			if int64(l.free[at*len(amounts)+i]) < min(amounts[i].Amount, math.MaxInt32) {
				continue next
			}
		}
		matching = append(matching, root)
	}
	return matching
}

// treeList accumulates free capacity per tree and class. A tree whose providers are not numbered
// consecutively appears several times until merge is called.
type treeList struct {
	roots  []uint32
	free   []int32 // one row per root, one column per class
	sorted bool
}

func (l *treeList) add(root uint32, class, classes int, free int32) {
	if n := len(l.roots); n == 0 || l.roots[n-1] != root {
		l.sorted = l.sorted && (n == 0 || l.roots[n-1] < root)
		l.roots = append(l.roots, root)
		for range classes {
			l.free = append(l.free, 0)
		}
	}
	sum := &l.free[len(l.free)-classes+class]
	*sum = addFree(*sum, int64(free))
}

func (l *treeList) merge(classes int) {
	order := make([]int, len(l.roots))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(l.roots[a], l.roots[b]) })
	merged := treeList{sorted: true}
	for _, at := range order {
		for class := range classes {
			merged.add(l.roots[at], class, classes, l.free[at*classes+class])
		}
	}
	*l = merged
}
