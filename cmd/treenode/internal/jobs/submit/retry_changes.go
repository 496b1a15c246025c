package submit

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// Changes are what one "treenode retry" changes in all its jobs. A nil field changes nothing. They are applied to the request
// in each order, because an order does not keep the flags of its submission.
type Changes struct {
	For, Grace *time.Duration
	MaxRunning *int
	Below      *string
	Avoid      *[]string
	// CPUs and MemoryMiB remove their resource if they are zero.
	CPUs, MemoryMiB    *int64
	GPUs, GPUMemoryMiB *int64
	Model              *string
	// Flags has the changes as a shell would read them, each after a space.
	Flags string
}

// Apply changes the order of a retry. It does not modify what the order shares with the earlier attempt's order.
func (c *Changes) Apply(o *waiter.Order) error {
	if c.MaxRunning != nil && o.Request.Name == "" {
		return usagef("--max-running limits the jobs of one name, and job %s has none", o.RetryOf)
	}
	replace(&o.Job.For, c.For)
	replace(&o.Job.Grace, c.Grace)
	replace(&o.MaxRunning, c.MaxRunning)
	replace(&o.Request.Question.Below, c.Below)
	replace(&o.Request.Question.Avoid, c.Avoid)
	if c.Flags != "" {
		o.CommandLine = slices.Concat(o.CommandLine, []byte(" # retried with"+c.Flags))
	}
	if c.Model == nil && cmp.Or(c.CPUs, c.MemoryMiB, c.GPUs, c.GPUMemoryMiB) == nil {
		return nil
	}
	return c.applyResources(o)
}

// replace sets a field, unless value is nil.
func replace[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

// applyResources applies the flags for GPUs, CPUs and memory.
func (c *Changes) applyResources(o *waiter.Order) error {
	q := &o.Request.Question
	if q.Query != "" {
		return usagef("job %s has a pasted query, whose resources cannot be changed", o.RetryOf)
	}
	hadGPUs := slices.ContainsFunc(q.Groups, hasGPUs)
	amounts := unnamedAmounts(q)
	for class, amount := range map[string]*int64{"VCPU": c.CPUs, "MEMORY_MB": c.MemoryMiB} {
		if amount != nil {
			amounts[class] = *amount
		}
	}
	maps.DeleteFunc(amounts, func(_ string, amount int64) bool { return amount == 0 })

	var gpus wire.GPUs
	replace(&gpus, q.GPUs)
	replace(&gpus.Count, c.GPUs)
	replace(&gpus.Model, c.Model)
	replace(&gpus.MemoryMiB, c.GPUMemoryMiB)
	if hadGPUs || gpus != (wire.GPUs{}) {
		if c.GPUs != nil || !hadGPUs {
			delete(amounts, gpu.Class)
			if slices.ContainsFunc(q.Groups, hasGPUs) {
				return usagef("--gpus: job %s has the number of its GPUs in a --group", o.RetryOf)
			}
			gpus.Count = max(gpus.Count, 1) // --model alone implies one GPU
			amounts[gpu.Class] = gpus.Count
		}
		q.GPUs = &gpus
		if !hadGPUs && o.Job.Naming == gpuenv.UUIDs {
			o.Job.Naming = gpuenv.Auto // as for a submission with --gpus
		}
	}
	q.Groups = slices.DeleteFunc(q.Groups, func(g wire.Group) bool { return g.Name == "" && len(g.Resources) == 0 })
	if len(q.Groups) == 0 {
		return usagef("job %s would have nothing to claim", o.RetryOf)
	}
	return nil
}

// unnamedAmounts gives a question its own copy of the unnamed group, which it adds if necessary. It returns the amounts
// of that group.
func unnamedAmounts(q *wire.Question) map[string]int64 {
	q.Groups = slices.Clone(q.Groups)
	if len(q.Groups) == 0 || q.Groups[0].Name != "" {
		q.Groups = slices.Insert(q.Groups, 0, wire.Group{})
	}
	amounts := map[string]int64{}
	maps.Copy(amounts, q.Groups[0].Resources)
	q.Groups[0].Resources = amounts
	return amounts
}

func hasGPUs(g wire.Group) bool { return g.Resources[gpu.Class] > 0 }
