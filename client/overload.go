package client

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// After a sign of overload, an endpoint gets minInFlight limited requests at a time. That
	// number doubles with each limitDoubling, and the limit ends after limitPeriod.
	minInFlight   = 16
	limitDoubling = 500 * time.Millisecond
	limitPeriod   = 10 * limitDoubling
	// The signs are a refusal, a long wait for a connection, and maxTimeouts in a row. Fewer
	// may be due to one caller's deadline.
	maxTimeouts = 8
	// minOverloadWait is how long a failure must take to count as a timeout.
	minOverloadWait = 100 * time.Millisecond
)

var errHeldBack = errors.New("the client holds back requests, because the node has refused others or not served them in time")

// limiter makes a client back off as a whole. Without it, each new call would go to an
// overloaded node at once. Each refusal or timeout closes a connection, and the TLS
// handshakes that replace them leave the node no time for requests.
//
// Known limit: writes other than claims are not limited, even if batching is off.
type limiter struct {
	mu           sync.Mutex
	inFlight     int
	timeouts     int // in a row
	overloadedAt time.Time
}

// isLimited reports whether r needs a connection of its own, and can wait. Renewals, releases
// and waiting claims are not limited, so they find the connections that the limit saves.
func (c *Client) isLimited(r *request) bool {
	batched := c.batching && r.batchable && r.search == ""
	return r.canWait && r.stream == nil && !batched
}

// markOverloaded records a sign of overload.
func (l *limiter) markOverloaded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.overloadedAt = time.Now()
}

// isFull reports whether the limit allows no further request. The caller holds l.mu.
func (l *limiter) isFull() bool {
	since := time.Since(l.overloadedAt)
	return since < limitPeriod && l.inFlight >= minInFlight<<(since/limitDoubling)
}

// acquire returns the context for a request and a function to call after it, or errHeldBack.
func (l *limiter) acquire(ctx context.Context) (_ context.Context, release func(timedOut bool), _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isFull() {
		return nil, nil, errHeldBack
	}
	l.inFlight++
	surplus := make(chan struct{})
	return context.WithValue(ctx, surplusKey{}, surplus), func(timedOut bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.inFlight--
		l.timeouts++
		if !timedOut {
			l.timeouts = 0
		}
		if l.timeouts >= maxTimeouts {
			l.overloadedAt = time.Now()
		}
		if l.isFull() {
			close(surplus)
		}
	}, nil
}

// surplusKey is the context key of a channel that belongs to one limited request. The channel is closed
// if, when that request ends, the other requests in flight still use up the limit.
type surplusKey struct{}

// cancelSurplusDial calls cancel when the channel of surplusKey in ctx is closed. ctx is the context of a dial.
// net/http continues a dial after its request has ended, to keep the connection for a later request. While the
// limit is used up, no request needs another connection, and the handshake would only add to the node's load.
func cancelSurplusDial(ctx context.Context, cancel context.CancelFunc) {
	if surplus, ok := ctx.Value(surplusKey{}).(chan struct{}); ok {
		go func() {
			select {
			case <-surplus:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
}
