package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// These faults change the clock that timestamps log entries. Raft's timers use the monotonic clock and
// are not affected.

// filePollInterval is long enough for a node to reread its control files.
const filePollInterval = 100 * time.Millisecond

func clockFaults() []fault {
	return []fault{
		{name: "clock-step", summary: "clocks of a minority, often the leader's, jump by up to 2 h four times, with leadership changes in between", usesFailpoints: true, inject: stepClock},
		{name: "clock-skew", summary: "clocks up to 10 minutes apart that run at different rates, while leadership changes, for 4 to 8 s", usesFailpoints: true, inject: skewClocks},
		{name: "clock-all", summary: "the clocks of all nodes jump by up to 12 h together and back, while leadership changes", usesFailpoints: true, inject: stepAll},
		{name: "clock-all-restart", summary: "the same, and all nodes are killed and started while the clocks are wrong", usesFailpoints: true,
			bounds: restartBounds, inject: restartInWrongTime},
	}
}

// setClock sets the offset and the rate of a node's clock.
func (r *run) setClock(node int, ahead time.Duration, rate float64) error {
	return r.writeControlFile(node, clockFile, fmt.Sprintf("%s %v %.3f", time.Now().Format(time.RFC3339Nano), ahead, rate))
}

// resetClocks restores all nodes' clocks.
func (r *run) resetClocks() error {
	for _, n := range r.fleet.Members() {
		if err := r.writeControlFile(n, clockFile, ""); err != nil {
			return err
		}
	}
	return nil
}

// randomOffset returns a random duration between -limit and limit.
func (r *run) randomOffset(limit time.Duration) time.Duration {
	return time.Duration(r.rng.Int64N(2*int64(limit)+1)) - limit
}

// stepClock sets a minority of the clocks wrong. The log's time follows the majority.
func stepClock(ctx context.Context, r *run, record recordFunc) error {
	var wrong []int
	for range 4 {
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		node, who := leader, "leader"
		if r.rng.IntN(3) == 0 {
			node, who = r.pickNodes(r.followers(leader), 1)[0], "follower"
		}
		ahead := r.randomOffset(2 * time.Hour).Round(time.Second)
		b := record(false, "clock of %s %s is %v ahead", who, r.fleet.Name(node), ahead)
		wrong = append(slices.DeleteFunc(wrong, func(n int) bool { return n == node }), node)
		if len(wrong) > (len(r.fleet.Members())-1)/2 {
			if err := r.writeControlFile(wrong[0], clockFile, ""); err != nil {
				return err
			}
			b.What += ", that of " + r.fleet.Name(wrong[0]) + " is correct again"
			wrong = wrong[1:]
			// Let the node see the reset before another clock goes wrong.
			if err := pause(ctx, filePollInterval); err != nil {
				return err
			}
		}
		if err := r.setClock(node, ahead, 1); err != nil {
			return err
		}
		r.markInjected()
		if err := r.sleepBetween(ctx, 500*time.Millisecond, 1500*time.Millisecond); err != nil {
			return err
		}
		if r.rng.IntN(2) == 0 {
			to := r.pickNodes(r.followers(leader), 1)[0]
			b.What += ", then " + r.fleet.Name(to) + " leads"
			if err := r.fleet.Client.TransferLeadership(ctx, r.fleet.Name(to)); err != nil {
				b.What += ": " + err.Error()
			}
		}
	}
	return r.resetClocks()
}

// jump gives all clocks the same random offset.
func (r *run) jump() (time.Duration, error) {
	ahead := r.randomOffset(12 * time.Hour).Round(time.Second)
	for _, n := range r.fleet.Members() {
		if err := r.setClock(n, ahead, 1); err != nil {
			return ahead, err
		}
	}
	return ahead, nil
}

// stepAll shifts all clocks together, so that no correct one remains.
func stepAll(ctx context.Context, r *run, record recordFunc) error {
	for range 2 {
		ahead, err := r.jump()
		if err != nil {
			return err
		}
		record(false, "all clocks are %v ahead", ahead)
		r.markInjected()
		if err := r.sleepBetween(ctx, time.Second, 2*time.Second); err != nil {
			return err
		}
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		to := r.pickNodes(r.followers(leader), 1)[0]
		if err := r.fleet.Client.TransferLeadership(ctx, r.fleet.Name(to)); err != nil {
			return fmt.Errorf("transfer leadership to %s: %w", r.fleet.Name(to), err)
		}
		if err := r.resetClocks(); err != nil {
			return err
		}
		if err := r.sleepBetween(ctx, 500*time.Millisecond, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// restartInWrongTime shifts all clocks and restarts all nodes, so that none remembers the earlier time.
func restartInWrongTime(ctx context.Context, r *run, record recordFunc) error {
	ahead, err := r.jump()
	if err != nil {
		return err
	}
	record(true, "all clocks are %v ahead, and all nodes restart", ahead)
	if err := pause(ctx, filePollInterval); err != nil {
		return err
	}
	r.markInjected()
	if err := r.fleet.Kill(r.fleet.Members()...); err != nil {
		return err
	}
	r.markHealed()
	// One correction for this start, one when the clocks are reset, and one if a late entry undoes either.
	for range 3 {
		r.rec.ExpectTimeCorrection()
	}
	if err := r.start(r.fleet.Members()...); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 3*time.Second, 4*time.Second); err != nil {
		return err
	}
	return r.resetClocks()
}

func skewClocks(ctx context.Context, r *run, record recordFunc) error {
	what := ""
	for _, n := range r.fleet.Members() {
		ahead, rate := r.randomOffset(10*time.Minute).Round(time.Second), 0.5+1.5*r.rng.Float64()
		if err := r.setClock(n, ahead, rate); err != nil {
			return err
		}
		what += fmt.Sprintf(", %s by %v at rate %.2f", r.fleet.Name(n), ahead, rate)
	}
	record(false, "clocks ahead%s", what)
	r.markInjected()
	for range 2 {
		if err := r.sleepBetween(ctx, 2*time.Second, 4*time.Second); err != nil {
			return err
		}
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		to := r.pickNodes(r.followers(leader), 1)[0]
		if err := r.fleet.Client.TransferLeadership(ctx, r.fleet.Name(to)); err != nil {
			return fmt.Errorf("transfer leadership to %s: %w", r.fleet.Name(to), err)
		}
	}
	return r.resetClocks()
}
