package submit

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

func TestChangesAffectOnlyTheirResourcesAndOnlyTheRetry(t *testing.T) {
	type amounts = map[string]int64
	of := func(gpus *wire.GPUs, groups ...wire.Group) *wire.Question {
		return &wire.Question{GPUs: gpus, Groups: groups}
	}
	unnamed := func(a amounts) wire.Group { return wire.Group{Resources: a} }
	describe := func(q *wire.Question) string {
		if q == nil {
			return "an error"
		}
		return fmt.Sprintf("%+v %+v", q.Groups, q.GPUs)
	}
	zero, four := new(int64(0)), new(int64(4))
	cpus, named := of(nil, unnamed(amounts{"VCPU": 1})), wire.Group{Name: "a", Resources: amounts{gpu.Class: 2}}
	gpus := of(&wire.GPUs{Count: 2, Model: "a100"}, unnamed(amounts{gpu.Class: 2, "VCPU": 1}))
	for name, c := range map[string]struct {
		changes   Changes
		old, want *wire.Question
	}{
		"more GPUs":         {Changes{GPUs: four}, gpus, of(&wire.GPUs{Count: 4, Model: "a100"}, unnamed(amounts{gpu.Class: 4, "VCPU": 1}))},
		"GPU memory":        {Changes{GPUMemoryMiB: four}, gpus, of(&wire.GPUs{Count: 2, Model: "a100", MemoryMiB: 4}, gpus.Groups...)},
		"memory, no CPUs":   {Changes{CPUs: zero, MemoryMiB: four}, gpus, of(gpus.GPUs, unnamed(amounts{gpu.Class: 2, "MEMORY_MB": 4}))},
		"only memory":       {Changes{MemoryMiB: four}, cpus, of(nil, unnamed(amounts{"VCPU": 1, "MEMORY_MB": 4}))},
		"only a model":      {Changes{Model: new("h100")}, cpus, of(&wire.GPUs{Count: 1, Model: "h100"}, unnamed(amounts{gpu.Class: 1, "VCPU": 1}))},
		"beside a group":    {Changes{CPUs: four}, of(new(wire.GPUs), named), of(new(wire.GPUs), unnamed(amounts{"VCPU": 4}), named)},
		"a group's model":   {Changes{Model: new("h100")}, of(nil, named), of(&wire.GPUs{Model: "h100"}, named)},
		"a group's GPUs":    {Changes{GPUs: four}, of(nil, named), nil},
		"the last resource": {Changes{CPUs: zero}, cpus, nil},
		"a pasted query":    {Changes{CPUs: four}, &wire.Question{Query: "resources=VCPU:1"}, nil},
		"no name to limit":  {Changes{MaxRunning: new(1)}, cpus, nil},
	} {
		o, before := new(waiter.Order), describe(c.old)
		o.Request.Question = *c.old
		got := &o.Request.Question
		if c.changes.Apply(o) != nil {
			got = nil
		}
		if describe(got) != describe(c.want) {
			t.Errorf("%s: got %s, want %s", name, describe(got), describe(c.want))
		}
		if after := describe(c.old); after != before {
			t.Errorf("%s: got %s for the earlier attempt, want %s", name, after, before)
		}
	}
}
