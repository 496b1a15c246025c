package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/transport/wire"
)

// Parameters of a waiting client.
const (
	// waitFor is how long one call waits in the queue, and waitTimeout limits the whole call.
	waitFor     = 2 * time.Second
	waitTimeout = waitFor + callTimeout
	// maxHold is the longest time between a claim and its release, and maxPause the longest between a
	// release and the next claim. This keeps the pool contended.
	maxHold  = 200 * time.Millisecond
	maxPause = 200 * time.Millisecond
	// claimSeconds gives a claimant's claim an expiry, so that the queue can reserve its capacity. No run
	// reaches it, even under clock faults: an expiry would be a change that no client made.
	claimSeconds = 5 * 365 * 24 * 60 * 60
	// directPercent is the percentage of a claimant's claims that name the pool instead of waiting. The
	// model can predict their rejections, so it verifies that the limit rejects no more than it must.
	directPercent = 20
)

// claimant is a client that takes turns on the pool with its own consumer.
type claimant struct {
	number   int
	consumer int8
	config   Config
	client   *client.Client
	r        *rand.Rand
}

// eachClaimant runs work for all claimants at once, and returns their errors.
func eachClaimant(c Config, work func(*claimant) error) error {
	var wait sync.WaitGroup
	errs := make([]error, check.Claimants)
	for i := range check.Claimants {
		at := i % len(c.Endpoints)
		conn, err := client.New(append(append([]string{}, c.Endpoints[at:]...), c.Endpoints[:at]...),
			client.WithTimeout(waitTimeout), client.WithAttemptTimeout(waitTimeout), client.WithBackoff(20*time.Millisecond, 250*time.Millisecond))
		if err != nil {
			errs[i] = err
			break
		}
		w := &claimant{
			number: c.Clients + 1 + i, consumer: int8(check.SharedConsumers + i), config: c, client: conn,
			r: rand.New(rand.NewPCG(c.Seed, uint64(2<<32+i))), //nolint:gosec // repeatable, not secret
		}
		wait.Go(func() {
			defer conn.Close()
			errs[i] = work(w)
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// runClaimants lets the claimants claim and release until the context ends.
func runClaimants(ctx context.Context, c Config) error {
	return eachClaimant(c, func(w *claimant) error {
		for w.sleep(ctx, maxPause) {
			kind := check.Wait
			if w.r.IntN(100) < directPercent {
				kind = check.Claim
			}
			w.claimAndRelease(ctx, kind)
		}
		return nil
	})
}

// ServeClaimants has all claimants wait at once, each until it was served. The error names those
// that were not served before the context ended. The cluster must be healthy.
func ServeClaimants(ctx context.Context, c Config) error {
	return eachClaimant(c, func(w *claimant) error {
		w.release(ctx) // release anything left from the load phase
		for w.sleep(ctx, maxPause) {
			if w.claimAndRelease(ctx, check.Wait) {
				return nil
			}
		}
		return fmt.Errorf("the claimant of consumer %d was not served", w.consumer)
	})
}

// claimAndRelease claims a part of the pool, holds it for a moment and releases it. It reports whether the
// claim was acknowledged.
func (w *claimant) claimAndRelease(ctx context.Context, kind check.Kind) bool {
	amount := int8(1 + w.r.IntN(check.ProjectLimit)) //nolint:gosec // small
	o := w.call(kind, check.Amount{Provider: check.Pool, Amount: amount})
	if o.Outcome == check.OK {
		w.sleep(ctx, maxHold)
	}
	w.release(ctx) // always release: an earlier call with an unknown outcome may have left a claim
	return o.Outcome == check.OK
}

// release tries until the consumer is known to be gone, or the context ends.
func (w *claimant) release(ctx context.Context) {
	for !w.call(check.Release).Written() && w.sleep(ctx, maxPause) {
		continue
	}
}

// call makes and records one call. It uses its own timeout, because a canceled call proves nothing.
func (w *claimant) call(kind check.Kind, amounts ...check.Amount) *check.Op {
	w.config.Pause.RLock()
	defer w.config.Pause.RUnlock()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	o := &check.Op{Client: w.number, Kind: kind, Args: check.Args{Claims: []check.ConsumerClaim{{Consumer: w.consumer, Amounts: amounts}}}}
	Record(ctx, w.client, w.config.Recorder, o)
	return o
}

// sleep waits for a random time below limit, and reports whether the context is still live.
func (w *claimant) sleep(ctx context.Context, limit time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(time.Duration(w.r.Int64N(int64(limit)))):
	}
	return ctx.Err() == nil
}

// waitInQueue makes the request of a check.Wait. Only the pool can serve it, so the model knows
// where the claim is.
func waitInQueue(ctx context.Context, c *client.Client, claim check.ConsumerClaim) (wire.Result, error) {
	return c.ClaimInTurn(ctx, wire.FindClaim{
		Question: wire.Question{
			Below:  check.ProviderUUID(check.Pool),
			Groups: []wire.Group{{Resources: map[string]int64{check.Class: int64(claim.Amounts[0].Amount)}}},
		},
		Consumers: []string{check.ConsumerUUID(int(claim.Consumer))}, Project: check.ProjectOf(claim.Consumer), ForSeconds: claimSeconds,
	}, waitFor, nil)
}

// notServed reports whether a wait ended without a claim, or a check.Place found that its consumer exists. That outcome
// need not come from the log, so the model need not explain it. If a claim was made anyway, it shows up as an
// unexplained change.
func notServed(o *check.Op, err error) bool {
	code := client.CodeOf(err)
	if o.Kind == check.Place {
		return code == wire.CodeConflict
	}
	return o.Kind == check.Wait && client.IsRejected(err) &&
		(code == wire.CodeNothingFits || code == wire.CodeLimitExceeded || code == wire.CodeConflict)
}
