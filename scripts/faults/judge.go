package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/scripts/faults/load"
	"github.com/treenode/treenode/scripts/stage"
)

// Outcomes of a run.
const (
	passed    = "passed"
	failed    = "FAILED"
	invalid   = "invalid"
	undecided = "undecided"
)

// minRate is the fewest operations per second for a valid run.
const minRate = 100

// finalReads reads everything from every node as part of the history. Otherwise no read would verify
// the last acknowledged writes.
func (r *run) finalReads(ctx context.Context) error {
	for _, n := range r.fleet.Members() {
		for _, kind := range []check.Kind{check.ReadProviders, check.ReadConsumers} {
			o := &check.Op{Client: r.clients() + n, Kind: kind, Level: check.Linearizable, Node: r.fleet.Endpoint(n)}
			reqCtx, cancel := context.WithTimeout(client.WithEndpoint(ctx, o.Node), stage.WaitTimeout)
			load.Record(reqCtx, r.fleet.Client, r.rec, o)
			cancel()
			if o.Outcome != check.OK {
				return fmt.Errorf("%s does not respond to the final read", r.fleet.Name(n))
			}
		}
	}
	return nil
}

// serveClaimants checks that the queue serves every claimant after the faults.
func (r *run) serveClaimants(ctx context.Context) error {
	if !r.claimants {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stage.WaitTimeout)
	defer cancel()
	return load.ServeClaimants(ctx, r.loadConfig())
}

// digests checks that all members have the same state at the same index.
func (r *run) digests(ctx context.Context) (err error) {
	r.finalDigest, err = r.fleet.Digest(ctx)
	return err
}

// judge checks what was recorded and writes the report.
func (r *run) judge(ctx context.Context) (*report, error) {
	p := &report{Plan: r.plan, Bands: r.injections, Findings: r.findings, Warm: r.warm, Healed: r.healed, Done: r.done}
	if r.unhealthy != nil {
		p.addFinding("cluster does not recover", r.unhealthy.Error())
	} else {
		for _, c := range []struct {
			rule   string
			verify func(context.Context) error
		}{
			{"cluster does not settle", func(ctx context.Context) error { return r.fleet.WaitHealthy(ctx, stage.WaitTimeout) }},
			{"claimant starves", r.serveClaimants},
			{"node does not respond", r.finalReads},
			{"nodes differ", r.digests},
			{"watcher falls behind", r.awaitWatchers},
			{"directory can't be read", func(ctx context.Context) error { return r.directories(ctx, p) }},
		} {
			if err := c.verify(ctx); err != nil {
				p.addFinding(c.rule, err.Error())
			}
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var err error
	p.Deletions, err = r.countDeletions()
	if err != nil {
		return nil, err
	}
	h := &check.History{Initial: r.initial, Ops: r.rec.Ops()}
	p.History = check.Check(h, r.checkTimeout)
	for _, o := range h.Ops {
		if o.Kind == check.Wait && o.Outcome == check.OK {
			p.Served++
		}
		if o.Kind.Amends() && o.Outcome == check.OK {
			p.Amended++
		}
		if o.Kind == check.MoveClaim && o.Outcome == check.OK {
			p.Moved++
		}
		if o.Code == string(client.CodeLimitExceeded) {
			p.Limited++
		}
	}
	spans := r.watchers.spans()
	p.Findings = append(p.Findings, check.WatchFindings(h.Ops, spans)...)
	for _, s := range spans {
		p.Reported += len(s.Changes)
	}
	p.ListedAgain = len(spans) - watchersPerRun
	for _, s := range r.rec.Unexpected() {
		p.addFinding("unexpected response", s)
	}
	p.Internal = r.rec.Internal()
	p.NotApplied = r.rec.NotApplied()
	p.samples = r.sampler.all()
	p.ops = h.Ops
	p.late = r.late
	p.measure()
	countDeposed(p.Bands, p.samples, p.ops, r.fleet.Endpoints())
	p.checkBounds(boundsOf)
	p.decide()
	return p, errors.Join(r.save("history.json", h), p.write())
}
