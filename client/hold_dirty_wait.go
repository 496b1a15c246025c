package client

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file waits for a dirty thing. An idle cleaner sends no requests: it watches the leftovers.

// holdDirty is Hold with HoldOptions.Dirty.
func (c *Client) holdDirty(ctx context.Context, f FindClaim, o HoldOptions) (*Held, error) {
	cl, err := newCleaner(ctx, c, f, o)
	if err != nil {
		return nil, err
	}
	ctx = WithConsistency(ctx, wire.Linearizable) // it must not act on an outdated cordon
	nothing := errorf(wire.CodeNothingFits, "", "no %s waits for a cleaning", cl.class)
	for start := c.renewer.now(); ; {
		a := findings{providers: map[string]Provider{}}
		h, err := cl.takeOldest(ctx, &a)
		if h != nil {
			return h, nil
		}
		left := o.Wait - (c.renewer.now() - start)
		isRestored := o.Persistent && CodeOf(err) == wire.CodeClusterMismatch
		if isRestored {
			c.renewer.followRestore(c)
		}
		switch {
		case err != nil && (ctx.Err() != nil || (!isRestored && !isUndecided(err))):
			return nil, err
		case o.Wait >= 0 && left <= 0:
			return nil, cmp.Or[error](err, nothing)
		case o.Wait >= 0:
			a.retryWithin(left)
		}
		status := wire.Waiting{Cause: wire.WaitingForRoom}
		if err != nil {
			status.Cause = WaitingForCluster
			a.retryWithin(retryTakeoverAfter)
		}
		if o.Waiting != nil {
			o.Waiting(status)
		}
		cl.await(ctx, &a)
		if ctx.Err() != nil {
			return nil, contextErr(ctx)
		}
	}
}

// await returns when another attempt may find work, or the context has ended.
func (cl *cleaner) await(ctx context.Context, a *findings) {
	ctx, wake := context.WithCancel(ctx)
	defer wake()
	if a.retryIn > 0 {
		defer time.AfterFunc(a.retryIn, wake).Stop()
	}
	var watches sync.WaitGroup
	watch := func(o WatchOptions, matters func(wire.Change) bool) {
		o.After = strconv.FormatUint(a.index, 10)
		for event, err := range cl.c.Watch(ctx, o) {
			if err != nil { // the next attempt finds what has been missed, and reports an error that lasts
				sleep.For(ctx, retryTakeoverAfter)
				break
			}
			if r := event.Change; r != nil && (r.MoreChanges > 0 || slices.ContainsFunc(r.Changes, matters)) {
				break
			}
		}
		wake()
	}
	if a.index != 0 {
		leftovers := WatchOptions{Project: wire.AfterUseProject, Below: cl.find.Question.Below, Kinds: []string{"allocation"}}
		watches.Go(func() { watch(leftovers, func(c wire.Change) bool { return c.Class == cl.class && c.After != "" }) })
	}
	if a.skipped {
		providers := WatchOptions{Kinds: []string{"trait", "cordon", "silence"}} // the kind "provider" would include every claim
		watches.Go(func() { watch(providers, func(wire.Change) bool { return true }) })
	}
	<-ctx.Done()
	watches.Wait()
}
