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

// rateLeast is how many operations a second make a run say something.
const rateLeast = 100

// finals reads everything once more from every node, as part of the history:
// what was acknowledged last would be seen by nobody else.
func (r *run) finals(ctx context.Context) error {
	for _, n := range r.fleet.Members() {
		for _, kind := range []check.Kind{check.ReadProviders, check.ReadConsumers} {
			o := &check.Op{Client: r.clients() + n, Kind: kind, Level: check.Linearizable, Node: r.fleet.Endpoint(n)}
			asking, cancel := context.WithTimeout(client.WithEndpoint(ctx, o.Node), stage.Patience)
			load.Record(asking, r.fleet.Client, r.rec, o)
			cancel()
			if o.Outcome != check.OK {
				return fmt.Errorf("%s does not answer a last read", r.fleet.Name(n))
			}
		}
	}
	return nil
}

// serveWaiters checks that the queue serves every waiter after the faults.
func (r *run) serveWaiters(ctx context.Context) error {
	if !r.waiters {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stage.Patience)
	defer cancel()
	return load.ServeWaiters(ctx, r.loadConfig())
}

// digests compares what all members have at one index.
func (r *run) digests(ctx context.Context) (err error) {
	r.shown, err = r.fleet.Digest(ctx)
	return err
}

// judge checks what was recorded and writes the report.
func (r *run) judge(ctx context.Context) (*report, error) {
	p := &report{Plan: r.plan, Bands: r.bands, Findings: r.broken, Warm: r.warm, Healed: r.healed, Done: r.done}
	if r.unwell != nil {
		p.find("cluster does not recover", r.unwell.Error())
	} else {
		for _, c := range []struct {
			rule string
			look func(context.Context) error
		}{
			{"cluster does not settle", func(ctx context.Context) error { return r.fleet.Well(ctx, stage.Patience) }},
			{"waiter starves", r.serveWaiters},
			{"node does not answer", r.finals},
			{"nodes differ", r.digests},
			{"watcher falls behind", r.watched},
			{"directory can't be read", func(ctx context.Context) error { return r.directories(ctx, p) }},
		} {
			if err := c.look(ctx); err != nil {
				p.find(c.rule, err.Error())
			}
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	h := &check.History{Initial: r.initial, Ops: r.rec.Ops()}
	p.History = check.Check(h, r.checkTimeout)
	for _, o := range h.Ops {
		if o.Kind == check.Wait && o.Outcome == check.OK {
			p.Served++
		}
		if o.Code == string(client.CodeLimitExceeded) {
			p.Limited++
		}
	}
	spans := r.watchers.told()
	p.Findings = append(p.Findings, check.Watched(h.Ops, spans)...)
	for _, s := range spans {
		p.Told += len(s.Changes)
	}
	p.ListedAgain = len(spans) - watchersPerRun
	for _, s := range r.rec.Strange() {
		p.find("strange answer", s)
	}
	p.Internal = r.rec.Internal()
	p.NotApplied = r.rec.NotApplied()
	p.looks = r.watch.all()
	p.ops = h.Ops
	p.late = r.late
	p.measure()
	countDeposed(p.Bands, p.looks, p.ops, r.fleet.Endpoints())
	p.boundAll(boundsOf)
	p.decide()
	return p, errors.Join(r.save("history.json", h), p.write())
}
