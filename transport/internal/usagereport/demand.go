package usagereport

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// A demand is what is known of the request of a job that has not started.
type demand struct {
	wants string // in the format of jobid.Wants
	below tree.UUID
}

// SetBelow records the subtree to which a job in the queue is restricted. A job's record lacks it.
func (b *Builder) SetBelow(jobID string, below tree.UUID) { b.below[jobID] = below }

// A variant is a model by its full name. A job may ask for a word that the short name lacks.
type variant struct {
	facts  gpu.Facts
	byRoot map[tree.UUID]int64 // the number of GPUs in each tree
	most   int64               // the maximum of byRoot
}

func variantsOf(providers []tree.Provider) map[string]*variant {
	variants := map[string]*variant{}
	for _, p := range providers {
		inventory, hasGPUs := p.Inventory(gpu.Class)
		if !hasGPUs {
			continue
		}
		facts := gpu.Read(p.Traits(), "", "")
		if variants[facts.Model] == nil {
			variants[facts.Model] = &variant{facts: facts, byRoot: map[tree.UUID]int64{}}
		}
		v, root := variants[facts.Model], p.Root().UUID()
		v.byRoot[root] += inventory.Total
		v.most = max(v.most, v.byRoot[root])
	}
	return variants
}

// acceptedModels returns the report's models that could satisfy a demand. variants are those of all current GPUs.
func (b *Builder) acceptedModels(d demand, variants map[string]*variant) []string {
	amounts, pattern, _ := strings.Cut(strings.TrimSuffix(d.wants, ")"), " (")
	_, count, _ := strings.Cut(","+amounts, ","+gpu.Class+"=")
	count, _, _ = strings.Cut(count, ",")
	gpus, _ := strconv.ParseInt(count, 10, 64) // 0 if a client wrote another format

	top, restricted := b.state.Find(tree.ByUUID(d.below))
	if restricted {
		variants = variantsOf(top.Subtree())
	}
	fits := map[string]bool{}
	for _, v := range variants {
		name := cmp.Or(v.facts.ShortName(), unknownModel)
		fits[name] = fits[name] || (v.most >= gpus && v.facts.Matches(pattern))
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(b.models)), func(model string) bool {
		if fit, exists := fits[model]; exists || restricted {
			return !fit
		}
		return !gpu.Facts{Model: model}.Matches(pattern) // the model has been removed
	})
}
