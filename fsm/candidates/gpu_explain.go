package candidates

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// GPUModel counts the usable GPUs of one model.
type GPUModel struct {
	Name  string // as people write it, such as "H100 80GB"; empty if unknown
	Count int64
}

// maxGPUModels limits Explanation.GPUModels.
const maxGPUModels = 50

// aboutGPUs reports whether a stage is that of a gpuFilter.
func (s Stage) aboutGPUs() bool { return s >= StageGPUUsable && s <= StageGPUOneModel }

// addGPUCriteria appends a criterion for each GPU filter, and adds it to the kinds
// that need PGPU, which have these filters last.
func (p *plan) addGPUCriteria(all []criterion, kinds []kindCriteria) []criterion {
	if p.gpus == nil {
		return all
	}
	for _, f := range p.gpus.filters {
		for k := range kinds {
			if p.needsGPUs(k) {
				kinds[k].filters = append(kinds[k].filters, uint8(min(len(all), maxCriteria)))
			}
		}
		optional := f.stage == StageGPUModel || f.stage == StageGPUMemory
		all = append(all, criterion{Stage: f.stage, Detail: f.detail, group: -1, essential: !optional})
	}
	return all
}

// without returns g without its model or memory.
func (g GPUs) without(stage Stage) *GPUs {
	if stage == StageGPUModel {
		g.Model = ""
	} else {
		g.MemoryMiB = 0
	}
	g.only = nil // it was chosen under the dropped condition
	return &g
}

// selectNearestModel restricts the view to the model that comes closest to
// satisfying the request, so that shortfalls and holders refer to that model.
func (e *machineExplainer) selectNearestModel() {
	v := e.view
	if v.gpuTest < 0 {
		return
	}
	models := v.gpuModels()
	possible := len(models) > 1 && v.hasEnoughInTotal() && v.findOpenRequirements()
	v.requirementOwners = v.requirementOwners[:0]
	var best *gpuGroup
	var bestScore [3]int64 // fits under the assumption, then capacity, then free
	for i := range models {
		v.selectGPUs(&models[i])
		has := e.availableFor(v.gpuDemand())
		score := [3]int64{0, min(has.maxAmount, v.gpus.wanted), has.free}
		if possible && v.satisfy(v.from, true, nil) {
			score[0] = 1
		}
		if best == nil || slices.Compare(score[:], bestScore[:]) > 0 {
			best, bestScore = &models[i], score
		}
	}
	v.selectGPUs(best)
}

// countUnreadGPUs adds the loaded machine to Explanation.UnreadGPUs.
func (e *machineExplainer) countUnreadGPUs() {
	v := e.view
	if v.gpus == nil || v.service == nil { // an unread GPU is out of service
		return
	}
	for i := range v.nodes {
		p := v.nodes[i].provider
		if p.Cordon() != nil && v.gpus.accepts(p) && v.gpus.device(p).unread {
			inventory, _ := p.Inventory(gpu.Class)
			e.out.UnreadGPUs += inventory.Capacity()
		}
	}
}

// failedGPUCriterion returns the bit of the first GPU criterion that leaves a demand
// for PGPU without any provider, or 0.
func (e *machineExplainer) failedGPUCriterion(d *demand) uint64 {
	v := e.view
	if v.gpus == nil || d.class != v.gpus.class {
		return 0
	}
	tests := v.kindTests[d.kind]
	first := len(tests) - len(v.gpus.filters)
	for last := first; last < len(tests); last++ {
		if !v.anyNode(func(nodeIdx int32) bool {
			return !slices.ContainsFunc(tests[first:last+1], func(test int32) bool { return !v.passed(nodeIdx, test) })
		}) {
			return 1 << e.kinds[d.kind].filters[last]
		}
	}
	return 0
}

// existingGPUModels lists the usable GPUs in the request's scope, largest first, if
// none of them has the requested model and memory.
func (p *plan) existingGPUModels() []GPUModel {
	g := p.gpus
	if g == nil || (g.Model == "" && g.MemoryMiB == 0) {
		return nil
	}
	type tally struct {
		example tree.Provider
		model   gpuModel
		count   int64
	}
	var tallies []tally
	index := map[gpuModel]int{}
	for provider := range p.state.ProvidersWithClass(gpu.Class, 0) {
		inventory, ok := provider.Inventory(gpu.Class)
		if !ok {
			continue
		}
		if p.hasBelow && !provider.IsWithin(p.below) && !p.below.IsWithin(provider) {
			continue
		}
		d := g.device(provider)
		if d.unusable {
			continue
		}
		if !slices.ContainsFunc(g.filters, func(f *gpuFilter) bool { return f.stage <= StageGPUMemory && !f.accepts(d) }) {
			return nil
		}
		i, ok := index[d.model]
		if !ok {
			i, index[d.model] = len(tallies), len(tallies)
			tallies = append(tallies, tally{example: provider, model: d.model})
		}
		tallies[i].count += inventory.Total
	}
	slices.SortStableFunc(tallies, func(a, b tally) int { return cmp.Compare(b.model.gib, a.model.gib) })
	var models []GPUModel
	for _, t := range tallies {
		name := GPUName(t.example)
		if i := slices.IndexFunc(models, func(m GPUModel) bool { return m.Name == name }); i >= 0 {
			models[i].Count += t.count
		} else if len(models) < maxGPUModels {
			models = append(models, GPUModel{name, t.count})
		}
	}
	return models
}

// GPUName returns the model and memory of a provider's GPUs as people write them,
// such as "H100 80GB". It is empty if the provider's traits give neither.
func GPUName(p tree.Provider) string {
	var record tree.Device
	for _, d := range p.Devices() {
		if d.Class == gpu.RecordClass {
			record = d
		}
	}
	return gpu.Read(p.Traits(), record.Identifier, record.Metadata).ShortName()
}

// freeOfOneModel returns the largest number of free GPUs of one acceptable model.
// The view must be as it is, without assumptions.
func (e *machineExplainer) freeOfOneModel() (free int64) {
	v := e.view
	defer v.selectGPUs(nil)
	v.requirementOwners = v.requirementOwners[:0]
	for _, model := range v.gpuModels() {
		v.selectGPUs(&model)
		free = max(free, e.availableFor(v.gpuDemand()).free)
	}
	return free
}

// gpuDemand returns the index of the demand for PGPU, which GPUs.OneModel guarantees.
func (v *machineView) gpuDemand() int32 {
	return int32(slices.IndexFunc(v.demands, func(d demand) bool { return d.class == v.gpus.class })) //nolint:gosec // bounded by check
}
