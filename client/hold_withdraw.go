package client

import (
	"context"
	"time"

	"github.com/treenode/treenode/client/internal/abandon"
	"github.com/treenode/treenode/internal/jitter"
)

// This file frees a lock whose caller has given up, if the cluster could not confirm that in time.

const (
	backgroundPeriod      = time.Hour       // of retries; the lease is no limit, because each new leader restarts it
	backgroundDelay       = 2 * time.Second // the longest pause between two attempts
	maxBackgroundCleanups = 1024            // of one client; further claims end with their lease
)

// cleanUpInBackground calls attempt until it succeeds or is rejected, provided that ctx has abandon.Key.
// No goroutine waits between two attempts, so a test in a testing/synctest bubble can end during an outage.
func (c *Client) cleanUpInBackground(ctx context.Context, attempt func(context.Context) error) {
	if ctx.Value(abandon.Key{}) == nil || c.cleanups.Load() >= maxBackgroundCleanups {
		return
	}
	c.cleanups.Add(1)
	ctx = context.WithValue(ctx, abandon.Key{}, nil) // a failed attempt must not start another cleanup
	start := time.Now()
	var try func()
	try = func() {
		ctx, cancel := cleanupContext(ctx, c.attemptTimeout)
		defer cancel()
		if err := attempt(ctx); err == nil || IsRejected(err) || time.Since(start) > backgroundPeriod {
			c.cleanups.Add(-1)
			return
		}
		time.AfterFunc(jitter.Shorten(backgroundDelay), try)
	}
	go try()
}

// withdraw closes the ID of the latest request of poll, so that no attempt can still make a claim. If one has made
// a claim, withdraw releases it.
func (c *Client) withdraw(ctx context.Context, poll *queuePoll) error {
	if err := c.closeRequestID(ctx, poll.requestID, ""); !IsRejected(err) {
		return err
	}
	late, err := c.depart(ctx, poll)
	if late == nil {
		return err
	}
	return c.releaseLate(ctx, late)
}
