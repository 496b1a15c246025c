package bulkstop

import (
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the jobs that their timed claim does not name. A claim names only the job that has started last, and no
// job once that job has ended. The other jobs become visible only after a cancellation, when they report that they are
// stopping.

// Probe makes Cancel look for jobs on the given claims that are timed and name no job. No job can start on these claims
// afterwards, so the caller must be about to release them completely.
func (p *Plan) Probe(claims []wire.Consumer) {
	if p.maxGrace == 0 {
		return
	}
	for _, c := range claims {
		if c.LeaseSeconds == 0 && c.Until != nil && c.Details != nil && !hasJob(&c) {
			p.probes = append(p.probes, job{claim: c, timeout: timeoutOf(&wire.Hold{Until: c.Until}, p.s.Now(), p.maxGrace)})
		}
	}
}

// resolveProbes adds to the plan each probed claim on which a job is stopping. canceled has the IDs of the canceled claims.
func (p *Plan) resolveProbes(ctx context.Context, canceled []string) error {
	probes := slices.DeleteFunc(p.probes, func(j job) bool { return !slices.Contains(canceled, j.id()) })
	p.probes = nil
	if len(probes) == 0 {
		return nil
	}
	if !sleep.For(ctx, watchDelay-time.Since(p.canceledAt)) {
		return context.Cause(ctx)
	}
	for _, j := range probes {
		stops, err := p.s.Client.JobStops(ctx, j.claim.UUID)
		if err != nil && client.CodeOf(err) != wire.CodeConsumerNotFound {
			return err
		}
		if len(stops) > 0 {
			p.jobs = append(p.jobs, j)
		}
	}
	p.sort()
	return nil
}
