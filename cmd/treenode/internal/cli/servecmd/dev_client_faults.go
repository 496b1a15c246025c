package servecmd

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	// clientFaultDelay is the time from the first write to the release of the leases, and from there to the outage.
	clientFaultDelay = 3 * time.Second
	// outageDuration is longer than the shortest lease, and than a common deadline of five seconds.
	outageDuration = 7 * time.Second
)

// injectClientFaults injects the faults that a client cannot hide from its program, until a step fails.
// The calm periods grow, so that a correct program can finish work of any length.
func (r *faultRun) injectClientFaults(ctx context.Context) error {
	for r.awaitsWrite {
		if err := r.rest(ctx, faultInterval); err != nil {
			return err
		}
	}
	pause := clientFaultDelay - faultInterval // rest has waited for the difference
	for {
		if err := r.rest(ctx, pause); err != nil {
			return err
		}
		if err := r.takeLeases(ctx); err != nil {
			return fmt.Errorf("cannot release the leased claims: %w", err)
		}
		if err := r.loseMajority(ctx); err != nil {
			return err
		}
		pause = max(calmDuration, 2*pause)
		r.logf("no faults for %v", pause)
	}
}

// takeLeases releases the leased claims, and gives their holders time to act without them. If there are
// none, it looks again for a while, because a program may hold its lock only briefly.
func (r *faultRun) takeLeases(ctx context.Context) error {
	for end := time.Now().Add(clientFaultDelay); time.Now().Before(end); {
		released, err := r.releaseLeases(ctx)
		if err != nil {
			return err
		}
		if released > 0 {
			r.injected++
			r.logf("release %s", phrase.Count(released, "leased claim"))
			return r.rest(ctx, clientFaultDelay)
		}
		sleep.For(ctx, faultPollInterval) // the next read fails if ctx is done
	}
	r.logf("no leased claims to release")
	return nil
}

// releaseLeases releases each leased claim, except those of jobs, which would be killed.
func (r *faultRun) releaseLeases(ctx context.Context) (released int, _ error) {
	for consumer, err := range r.client.ConsumersOf(ctx, client.ConsumerFilter{}) {
		if err != nil {
			return 0, err
		}
		id, err := uuid.Parse(consumer.UUID)
		if err != nil {
			return 0, err
		}
		if consumer.LeaseSeconds == 0 || jobid.KindOf(id) != jobid.NotJob {
			continue
		}
		_, err = r.client.Release(ctx, consumer.UUID)
		if err == nil {
			released++
		} else if !errors.Is(err, client.ErrNotFound) { // its holder may have been faster
			return 0, err
		}
	}
	return released, nil
}

// loseMajority pauses all followers. The leader still accepts writes for a moment. These take effect
// after the outage, when their callers may have given up.
func (r *faultRun) loseMajority(ctx context.Context) error {
	leader, _, err := r.revive(ctx)
	if err != nil {
		return err
	}
	for _, n := range r.cluster.Nodes {
		if n == leader {
			continue
		}
		if err := n.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
	}
	r.injected++
	r.logf("pause all followers of %s: no majority for %v", leader.ID, outageDuration)
	sleep.For(ctx, outageDuration)
	_, _, err = r.revive(ctx) // continues the followers even if ctx is done
	return err
}
