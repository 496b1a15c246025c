package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// campaign is a series of runs.
type campaign struct {
	options
	chosen    []string // fault names
	out, errs io.Writer
	progress  *progress
	// execute performs one run.
	execute func(context.Context, plan) (*report, error)
}

// result is the outcome of one run: a report, an error, or both.
type result struct {
	plan   plan
	report *report
	err    error
}

// maxPendingPerJob caps the results, per job, that may wait for an earlier run to finish.
const maxPendingPerJob = 4

// selectFaults returns the requested faults that are supported. code is non-zero if an explicitly named
// fault is unsupported.
func selectFaults(o options, a abilities, errs io.Writer) (chosen []string, code int) {
	for _, f := range faults() {
		requested := slices.Contains(o.faults, f.name)
		if !requested && len(o.faults) > 0 {
			continue
		}
		if why := a.unsupportedReason(f); why != "" {
			fmt.Fprintf(errs, "faults: %s cannot run: %s\n", f.name, why)
			if requested {
				code = exitUnable
			}
			continue
		}
		chosen = append(chosen, f.name)
	}
	if len(chosen) == 0 {
		code = exitUnable
	}
	return chosen, code
}

// run executes the runs concurrently, prints their results in seed order, and returns the exit code.
func (c *campaign) run(ctx context.Context) int {
	fmt.Fprintf(c.errs, "faults: seeds start at %d\n", c.seed)
	watchCtx, stop := context.WithCancel(ctx)
	defer stop()
	c.progress.show(watchCtx)
	var runs []*report
	code := 0
	for waiting := range c.begin(ctx) {
		res := <-waiting
		if ctx.Err() != nil && res.report == nil {
			continue
		}
		c.progress.suspend(func() { code = max(code, c.printResult(res)) })
		if res.report != nil {
			runs = append(runs, res.report)
		}
	}
	c.progress.end()
	if ctx.Err() != nil {
		fmt.Fprintln(c.errs, "faults: interrupted")
		code = exitUnable
	}
	s := statisticsOf(runs, boundsOf)
	if err := s.print(c.output, c.out); err != nil {
		fmt.Fprintln(c.errs, "faults:", err)
		code = exitUnable
	}
	return worseExitCode(s.code(), code)
}

// begin starts the runs and sends one result channel per run, in order.
func (c *campaign) begin(ctx context.Context) <-chan chan result {
	deadline := time.Now().Add(c.timeLimit)
	free := make(chan struct{}, c.jobs)
	ordered := make(chan chan result, maxPendingPerJob*c.jobs)
	go func() {
		defer close(ordered)
		for i := range c.runs {
			select {
			case free <- struct{}{}:
			case <-ctx.Done():
				return
			}
			if i > 0 && c.timeLimit > 0 && time.Now().After(deadline) {
				return
			}
			p := c.plan(i)
			slot := make(chan result, 1)
			go func() {
				defer func() { <-free }()
				c.progress.begin(p)
				r := c.runOne(ctx, p)
				c.progress.done(p, r.report)
				slot <- r
			}()
			ordered <- slot
		}
	}()
	return ordered
}

// plan returns the plan of run i. The first fault depends on the seed, so that short campaigns cover
// all faults over time. Each pass pairs a fault with a different cluster size.
func (c *campaign) plan(i int) plan {
	n := len(c.chosen)
	turn := (int(c.seed%uint64(n)) + i) % n //nolint:gosec // below the number of faults
	p := plan{
		Seed: c.seed + uint64(i), Nodes: c.nodes[(i%n+i/n)%len(c.nodes)], Faults: []string{c.chosen[turn]}, //nolint:gosec // i counts up from 0
		Duration: c.duration, Clients: c.clients, Rate: c.rate,
		program: c.treenode, previous: c.previous, entryLevel: c.entryLevel, loopback: c.loopback, checkTimeout: c.checkTimeout,
	}
	if c.mix {
		p.Faults = c.chosen
	}
	for _, name := range p.Faults {
		if faultNamed(name).usesFailpoints {
			p.failpoints = c.failpoints
		}
	}
	p.dir = filepath.Join(c.options.out, fmt.Sprintf("%d-%dn-%s", p.Seed, p.Nodes, p.label()))
	return p
}

// runOne executes a run in its own directory, which is deleted if the run passes and -keep is not set.
func (c *campaign) runOne(ctx context.Context, p plan) result {
	dir, err := filepath.Abs(p.dir)
	if err == nil {
		p.dir = dir
		err = os.RemoveAll(dir)
	}
	if err != nil {
		return result{plan: p, err: err}
	}
	r := result{plan: p}
	r.report, r.err = c.execute(ctx, p)
	if r.report != nil && r.err == nil && r.report.Outcome == passed && !c.keep {
		r.err = os.RemoveAll(p.dir)
	}
	return r
}

// printResult prints a run's result. code is non-zero if the run or the printing failed.
func (c *campaign) printResult(r result) (code int) {
	if r.err != nil {
		fmt.Fprintf(c.errs, "faults: seed %d, %s: %v\n  reproduce: %s\n  artifacts: %s\n", r.plan.Seed, r.plan.label(), r.err, r.plan.reproCommand(), r.plan.dir)
		code = exitUnable
	}
	if r.report == nil {
		return code
	}
	var err error
	switch c.output {
	case "json":
		err = json.NewEncoder(c.out).Encode(r.report)
	case "markdown": // stdout gets only the table, for pasting
		err = r.report.text(c.errs)
	default:
		err = r.report.text(c.out)
	}
	if err != nil {
		fmt.Fprintln(c.errs, "faults:", err)
		code = exitUnable
	}
	return code
}

// worseExitCode returns the more severe exit code: failed, then unable, then undecided.
func worseExitCode(a, b int) int {
	for _, code := range []int{exitFailed, exitUnable, exitUndecided} {
		if a == code || b == code {
			return code
		}
	}
	return 0
}

func (p plan) label() string {
	if len(p.Faults) == 1 {
		return p.Faults[0]
	}
	return "mix"
}
