package status

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxSampleAge is the age at which a sample is stale, however rarely its agent calls.
	maxSampleAge = 2 * time.Minute
	// sampleDelay allows for the time that an agent needs to read its machine.
	sampleDelay = 5 * time.Second
	// An agent may call a slow driver driverCalls times for one sample, for up to maxDriverSeconds each.
	driverCalls      = 3
	maxDriverSeconds = 120
)

// leavesIdle reports whether a consumer's GPU is idle.
func (b *builder) leavesIdle(c tree.Consumer, p tree.Provider) bool {
	_, idle := b.samples[p.UUID()].IdleSince(c.CreatedAt(), b.Now)
	return idle
}

// Providers returns the providers of the GPUs in a status.
func Providers(status *wire.Status) []tree.UUID {
	var providers []tree.UUID
	for _, h := range status.Hosts {
		for i := range h.GPUs {
			id, _ := tree.ParseUUID(h.GPUs[i].Provider)
			providers = append(providers, id)
		}
	}
	return slices.Compact(providers)
}

// AddUsage adds the samples to a status that was built from s, and whose Now is set.
func AddUsage(status *wire.Status, s *tree.State, samples []cluster.Sample) {
	byProvider := make(map[string]cluster.Sample, len(samples))
	for _, sample := range samples {
		byProvider[sample.Provider.String()] = sample
	}
	for _, h := range status.Hosts {
		maxAge := maxSampleAge
		if p, ok := s.Find(tree.ParseRef(h.UUID)); ok {
			if heartbeat, ok := p.Heartbeat(); ok {
				maxAge = min(maxAge, 2*time.Duration(heartbeat.Every)*time.Second+sampleDelay)
			}
		}
		for i := range h.GPUs {
			g := &h.GPUs[i]
			sample, ok := byProvider[g.Provider]
			if !ok {
				continue
			}
			at := treetime.UTC(sample.At)
			if g.State == wire.GPUClaimed && at.Before(g.Holder.Since) { // the sample predates the current claim
				continue
			}
			reading := driverCalls * time.Duration(min(sample.DriverSeconds, maxDriverSeconds)) * time.Second
			g.Usage = &wire.GPUUsage{MemoryMiB: sample.MemoryMiB, At: at, Stale: status.Now.Sub(at) > maxAge+reading, DriverSeconds: int64(sample.DriverSeconds)}
			if g.State == wire.GPUClaimed {
				if since, idle := sample.IdleSince(tree.Time(g.Holder.Since.UnixMicro()), tree.Time(status.Now.UnixMicro())); idle {
					g.Usage.IdleSince = new(treetime.UTC(since))
				}
			}
			if sample.Utilization >= 0 {
				g.Usage.Utilization = &sample.Utilization
			}
		}
	}
}
