package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// This file explains why the idle limit leaves a GPU or a claim alone.

// The reasons that do not come from the leader. Users read them after "because".
const (
	exemptShared    = "the GPU is shared"
	exemptPart      = "the GPU is a MIG instance or a partition, which reports no utilization"
	exemptVendor    = "the GPU is not NVIDIA's"
	exemptNoAgent   = "no agent is running on the host"
	exemptUnknown   = "the driver reports no utilization"
	exemptSlow      = "nvidia-smi is too slow there; persistence mode makes it faster"
	exemptDisplay   = "a display keeps the GPU slightly busy"
	exemptUnwatched = "the agent cannot rule out short bursts of work, as with a display or a slow driver"
	sparedEndless   = "the limit does not apply to a claim without an end"
)

const (
	pciTraitPrefix    = "CUSTOM_PCI_"
	nvidiaTraitPrefix = pciTraitPrefix + "10DE_"
	// minWatchedSeconds is the least time for which a GPU that is shown as idle has been watched, if its agent can watch it.
	minWatchedSeconds = 60
)

// AddIdleLimit sets GPUStatus.IdleExempt and StatusHolder.IdleSpared. Call it after AddUsage, with the response that
// had the samples.
func AddIdleLimit(status *wire.Status, s *tree.State, live *cluster.LiveResponse) {
	if !s.HasIdleLimits() {
		return
	}
	samples, spared := map[tree.UUID]cluster.Sample{}, map[tree.UUID]string{}
	for _, sample := range live.Usage {
		samples[sample.Provider] = sample
	}
	for _, claim := range live.Spared {
		spared[claim.Consumer] = claim.Reason
	}
	for _, h := range status.Hosts {
		for i := range h.GPUs {
			g := &h.GPUs[i]
			p, exists := s.Find(tree.ParseRef(g.Provider))
			if !exists || g.State == wire.GPUOutOfService {
				continue
			}
			sample := samples[p.UUID()]
			g.IdleExempt = exemption(p, sample)
			if g.State != wire.GPUClaimed || g.Usage == nil || g.Usage.IdleSince == nil {
				continue
			}
			id, _ := tree.ParseUUID(g.Holder.Consumer)
			c, _ := s.FindConsumer(id)
			if c.IdleLimit() != 0 && sample.WatchedSeconds < minWatchedSeconds {
				g.IdleExempt = cmp.Or(g.IdleExempt, exemptUnwatched)
			}
			limit := idleLimitOf(s, c.User())
			switch {
			case limit == 0 || g.Usage.At.Sub(*g.Usage.IdleSince) < limit:
			case g.Holder.IdleStopAt != nil || s.CanceledBy(id) != "":
			case c.IdleLimit() == 0:
				g.Holder.IdleSpared = sparedEndless
			default:
				g.Holder.IdleSpared = cmp.Or(g.IdleExempt, spared[id])
			}
		}
	}
}

// idleLimitOf returns a user's idle limit, or 0.
func idleLimitOf(s *tree.State, user string) time.Duration {
	for _, limit := range s.UserLimitsOf(user) {
		if limit.Class == tree.IdleClass {
			return time.Duration(limit.Amount) * time.Second
		}
	}
	return 0
}

// exemption returns why no claim on a GPU can be stopped as idle, or "". The sample is zero if there is none.
func exemption(p tree.Provider, sample cluster.Sample) string {
	inventory, _ := p.Inventory(gpu.Class)
	traits := p.Traits()
	hasTrait := func(prefix string) bool {
		return slices.ContainsFunc(traits, func(trait string) bool { return strings.HasPrefix(trait, prefix) })
	}
	switch {
	case !hasAgent(p):
		return exemptNoAgent
	case p.HasTrait(gpu.TraitMIG) || p.HasTrait(gpu.TraitPartition):
		return exemptPart
	case hasTrait(pciTraitPrefix) && !hasTrait(nvidiaTraitPrefix):
		return exemptVendor
	case inventory.Capacity() > 1:
		return exemptShared
	case sample.Utilization < 0:
		return exemptUnknown
	case sample.DriverSeconds > 0:
		return exemptSlow
	case sample.Utilization > 0 && sample.IdleSeconds >= minWatchedSeconds:
		// A GPU with some utilization counts as idle only if it has no process.
		return exemptDisplay
	}
	return ""
}

// hasAgent reports whether a provider is on a host that sends heartbeats.
func hasAgent(p tree.Provider) bool {
	for ok := true; ok; p, ok = p.Parent() {
		if heartbeat, has := p.Heartbeat(); has {
			return heartbeat.Every > 0
		}
	}
	return false
}
