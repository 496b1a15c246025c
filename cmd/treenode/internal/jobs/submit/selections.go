package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides whether a script that selects GPUs by itself can get those of another job.

// amdTraitPrefix begins the trait that has the PCI ID of one of AMD's devices.
const amdTraitPrefix = "CUSTOM_PCI_1002_"

// Placement says where a job may run, and what it holds there.
type Placement struct {
	// Machines are names or UUIDs.
	Machines []string
	// GPUs is the number of GPUs that the job claims.
	GPUs int64
	// Confining is a machine that is known to confine each job to its own GPUs, or "".
	Confining string
}

// GPUCount returns the number of GPUs that a question asks for.
func GPUCount(q wire.Question) (n int64) {
	for _, g := range q.Groups {
		n += g.Resources[gpu.Class]
	}
	return n
}

// PlacementOf returns the machines on which a question fits.
func PlacementOf(ctx context.Context, c *client.Client, q wire.Question) (Placement, error) {
	p := Placement{GPUs: GPUCount(q)}
	machines, err := dispatch.FindMachines(ctx, c, q)
	for _, m := range machines {
		if !m.Unfit {
			p.Machines = append(p.Machines, m.UUID)
		}
	}
	return p, err
}

// CheckSelections returns a refusal if one of the machines has a GPU that a selection can reach, and that would not be
// the job's own. err is set if the cluster does not tell.
func (p Placement) CheckSelections(ctx context.Context, c *client.Client, selections []jobscript.Selection) (refusal, err error) {
	for _, machine := range p.Machines {
		status, err := c.Status(ctx, client.StatusFilter{Hosts: []string{machine}})
		if err != nil {
			return nil, err
		}
		for _, host := range status.Hosts {
			counts, err := countGPUs(ctx, c, host)
			if err != nil {
				return nil, err
			}
			if refusal := p.refusalOn(host, counts, selections); refusal != nil {
				return refusal, nil
			}
		}
	}
	return nil, nil
}

// gpuCounts are the numbers of a machine's GPUs, by vendor.
type gpuCounts struct{ amd, others int64 }

func countGPUs(ctx context.Context, c *client.Client, host wire.HostStatus) (counts gpuCounts, _ error) {
	isAMD := map[string]bool{}
	for p, err := range c.Providers(ctx, client.ProviderFilter{InTree: host.UUID, ResourceClass: gpu.Class}) {
		if err != nil {
			return counts, err
		}
		isAMD[p.UUID] = slices.ContainsFunc(p.Traits, func(trait string) bool { return strings.HasPrefix(trait, amdTraitPrefix) })
	}
	for _, g := range host.GPUs {
		if isAMD[g.Provider] {
			counts.amd += g.Count
		} else {
			counts.others += g.Count
		}
	}
	return counts, nil
}

func (p Placement) refusalOn(host wire.HostStatus, counts gpuCounts, selections []jobscript.Selection) error {
	var reasons []string
	for _, s := range selections {
		reachable := counts.others
		if s.IsAMD || (s.IsOutside && reachable == 0) { // on a machine with only AMD's GPUs, "docker run --gpus" selects those
			reachable = counts.amd
		}
		isConfined := host.UUID == p.Confining && !s.IsOutside
		if reachable > p.GPUs && !isConfined && !slices.Contains(reasons, s.Reason) {
			reasons = append(reasons, s.Reason)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("%s.\nThe job claims %s, and may run on %s, which has %d", strings.Join(reasons, "\n"), phrase.Count(p.GPUs, "GPU"), host.Name, counts.amd+counts.others)
}
