package main

import (
	"context"
	"sync"

	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/scripts/faults/load"
	"github.com/treenode/treenode/scripts/stage"
)

// watchersPerRun is the number of watching clients, in addition to those that read and write.
const watchersPerRun = 3

// watchers are the clients of a run that watch all changes.
type watchers struct {
	all  []*load.Watcher
	stop func() // cancels the watchers and waits for them
}

// beginWatching starts watchers that follow all changes after the initial state.
func (r *run) beginWatching(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	r.watchers.stop = func() { cancel(); wait.Wait() }
	for i := range watchersPerRun {
		w, err := load.NewWatcher(i, r.fleet.Endpoints(), r.Seed, r.since)
		if err != nil {
			r.watchers.stop()
			return err
		}
		r.watchers.all = append(r.watchers.all, w)
		wait.Go(func() { w.Run(ctx) })
	}
	return nil
}

// awaitWatchers waits until the watchers have seen the last write, unless no node supports watching.
func (r *run) awaitWatchers(ctx context.Context) error {
	supported := false
	for _, n := range r.fleet.Members() {
		supported = supported || !r.older[n]
	}
	if !supported {
		return nil
	}
	last := uint64(0)
	for _, o := range r.rec.Ops() {
		if o.Written() && o.Outcome == check.OK {
			last = max(last, o.Index)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, stage.WaitTimeout)
	defer cancel()
	for _, w := range r.watchers.all {
		if err := w.WaitFor(ctx, last); err != nil {
			return err
		}
	}
	return nil
}

// spans stops the watchers and returns what they received.
func (w *watchers) spans() (all []check.Span) {
	w.stop()
	for _, one := range w.all {
		all = append(all, one.Spans()...)
	}
	return all
}
