package candidates

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file orders machines for GPUs.OneModel. Ranking them would mean examining
// all of them. Instead, the search makes one pass for each size of GPU, and each
// pass takes its machines from the index of a trait. The first round of passes accepts
// only idle GPUs. Each further round accepts the least load that the last one rejected.

// gpuPass restricts a pass over the machines to GPUs of one size.
type gpuPass struct {
	gib     int64 // 0 for GPUs of unknown size
	linked  bool
	maxLoad gpuLoad
	// sources are sets of providers. Each includes all GPUs that the pass accepts. The
	// first is a single index.
	sources [][]tree.Index
}

// passes lists the passes in order of preference.
func (g *gpuPlan) passes(maxLoad gpuLoad) []gpuPass {
	var sizes []gpuPass
	var links []tree.Index
	for i := range g.traits {
		switch t := &g.traits[i]; {
		case t.gib > 0:
			sizes = append(sizes, gpuPass{gib: t.gib, sources: [][]tree.Index{{g.state.IndexOfTrait(t.number)}}})
		case t.Link > 0 && g.wanted > 1:
			links = append(links, g.state.IndexOfTrait(t.number))
		}
	}
	slices.SortFunc(sizes, func(a, b gpuPass) int { return cmp.Compare(a.gib, b.gib) })
	sizes = append(sizes, gpuPass{sources: [][]tree.Index{{g.state.IndexOfClass(g.number)}}})
	var all []gpuPass
	for _, pass := range sizes {
		tooSmall := pass.gib*1024 < g.MemoryMiB
		otherSize := g.only != nil && pass.gib != g.only.gib
		if tooSmall || otherSize {
			continue
		}
		pass.maxLoad = maxLoad
		if g.Model != "" {
			pass.sources = append(pass.sources, g.matchingModels(pass.gib))
		}
		if links != nil {
			all = append(all, gpuPass{pass.gib, true, maxLoad, append(slices.Clip(pass.sources), links)})
		}
		all = append(all, pass)
	}
	return all
}

// matchingModels returns the indexes of the models that match GPUs.Model if they
// have the given memory.
func (g *gpuPlan) matchingModels(gib int64) []tree.Index {
	var all []tree.Index
	for i := range g.traits {
		if t := &g.traits[i]; t.Model != "" && g.matchesModel(gpuModel{trait: t.number, gib: gib}) {
			all = append(all, g.state.IndexOfTrait(t.number))
		}
	}
	return all
}

// isEmpty reports whether one of the pass's other sources is disjoint from the
// first. It reads only indexes, which is much faster than checking providers.
func (p *gpuPass) isEmpty() bool {
	size := p.sources[0][0]
	return slices.ContainsFunc(p.sources[1:], func(other []tree.Index) bool {
		return !slices.ContainsFunc(other, func(part tree.Index) bool { return overlap(size, part) })
	})
}

func overlap(a, b tree.Index) (found bool) {
	if a.Len() > b.Len() {
		a, b = b, a
	}
	var inA bitset
	a.Each(0, func(number uint32) bool {
		found = inA == nil && b.Has(number) // the usual case costs one lookup
		inA.add(number)
		return !found
	})
	if !found && inA != nil {
		b.Each(0, func(number uint32) bool {
			found = inA.has(number)
			return !found
		})
	}
	return found
}

// gpusPerMachine is about how many GPUs can be checked in the time that it takes to
// examine a machine.
const gpusPerMachine = 32

// restrictToPass makes an unused iterator skip the trees without a free GPU that
// the pass accepts, unless its own source is much shorter.
func (l *machineIter) restrictToPass(pass *gpuPass) {
	m, g := l.plan, l.plan.gpus
	shortest := slices.MinFunc(pass.sources, func(a, b []tree.Index) int { return cmp.Compare(totalLen(a), totalLen(b)) })
	sharedGPUs := slices.ContainsFunc(m.sharing, func(s sharingProvider) bool { return g.accepts(s.provider) })
	if m.hasBelow || sharedGPUs || l.trees.size*gpusPerMachine < totalLen(shortest) {
		return
	}
	l.trees.parts = shortest
	l.trees.accepts = func(p tree.Provider) bool {
		if free, _, _ := p.FreeOf(g.number); free <= 0 {
			return false
		}
		d := g.device(p)
		return d.model.gib == pass.gib && (d.link > 0 || !pass.linked) && g.accepts(p)
	}
}

func totalLen(parts []tree.Index) int {
	n := 0
	for _, part := range parts {
		n += part.Len()
	}
	return n
}

// byGPUSize returns an iterator over the machines of each pass in turn. It restricts
// the view to the current pass, and skips machines that had a candidate before.
func (l *machineSearch) byGPUSize() func() (tree.Provider, bool) {
	passes := l.plan.gpus.passes(0)
	none := func() (tree.Provider, bool) { return tree.Provider{}, false }
	next := none
	return func() (tree.Provider, bool) {
		for {
			if top, ok := next(); ok {
				return top, true
			}
			next = none
			if len(passes) == 0 && l.view.nextLoad > 0 {
				passes, l.view.nextLoad = l.plan.gpus.passes(l.view.nextLoad), 0
			}
			if len(passes) == 0 {
				l.view.pass = nil
				return tree.Provider{}, false
			}
			l.view.pass, passes = &passes[0], passes[1:]
			if !l.plan.hasBelow && l.view.pass.isEmpty() {
				continue
			}
			l.trees, l.misses = l.plan.machines(), 0
			l.trees.restrictToPass(l.view.pass)
			for _, top := range l.found {
				l.trees.skipped.add(top.Number())
			}
			next = l.inPreferredOrder()
		}
	}
}
