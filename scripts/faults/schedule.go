package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// fault describes one kind of fault.
type fault struct {
	name           string
	summary        string
	needs          stage.Ability
	partitions     bool     // also needs stage.Network
	spare          int      // nodes needed in addition to the initial members
	args           []string // extra flags for the nodes
	env            []string // extra environment variables for the nodes
	fillsLog       bool     // a client fills the log
	slowsFlushes   bool     // delays each flush
	clientFactor   int      // multiplies the clients, for faults that slow each one down
	corrupts       bool     // corrupts files
	flag           string   // a serve flag that the binary must support
	usesFailpoints bool     // needs the binary built with failpoints
	once           bool     // at most once in a run
	// delay is added to every packet between nodes throughout the run.
	delay time.Duration
	// older picks the nodes that start with the previous version; nil for none.
	older  func(*run) []int
	bounds bounds // recovery time limits
	// inject records, injects, holds and heals the fault once. It fails only if the driver cannot
	// continue.
	inject func(ctx context.Context, r *run, b func(quorumLost bool, format string, args ...any) *injection) error
}

// faults returns all faults in the order of -list.
func faults() []fault {
	plain := slices.Concat(processFaults(), networkFaults(), wireFaults(), memberFaults(), diskFaults(), trimFaults(), degradedFaults(), corruptionFaults(), oldFaults(), scenarioFaults(), failpointFaults(), clockFaults(), holderFaults(), lateFaults(), versionFaults())
	return append(plain, distantFaults(plain)...)
}

func faultNamed(name string) fault {
	for _, f := range faults() {
		if f.name == name {
			return f
		}
	}
	panic("no fault " + name) // names are checked when the flags are read
}

// schedule warms up without faults, injects random faults from the plan one at a time, and then lets
// the healed cluster run for the remaining time.
func (r *run) schedule(ctx context.Context) error {
	begin := time.Now()
	share := func(x float64) time.Duration { return time.Duration(float64(r.Duration) * x) }
	if err := pause(ctx, share(warmUpShare)); err != nil {
		return err
	}
	r.warm = r.rec.Now()
	end := begin.Add(share(1 - coolDownShare))
	names := slices.Clone(r.Faults)
	for first := true; len(names) > 0 && (first || time.Now().Before(end)); first = false {
		name := names[r.rng.IntN(len(names))]
		before := len(r.injections)
		err := faultNamed(name).inject(ctx, r, func(quorumLost bool, format string, args ...any) *injection {
			return r.begin(name, quorumLost, format, args...)
		})
		if err != nil {
			for _, b := range r.injections[before:] {
				if b.Healed == 0 {
					b.Healed = r.rec.Now() // the injection ended here at the latest
				}
			}
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := r.recover(ctx, r.injections[before:]); err != nil {
			return err
		}
		if faultNamed(name).once {
			names = slices.DeleteFunc(names, func(n string) bool { return n == name })
		}
		if err := r.sleepBetween(ctx, 300*time.Millisecond, 1200*time.Millisecond); err != nil {
			return err
		}
	}
	r.healed = r.rec.Now()
	return pause(ctx, max(share(1)-time.Since(begin), share(coolDownShare)))
}

// recover waits for the cluster to recover from a fault and records the times. A failure to recover
// becomes a finding in the report.
func (r *run) recover(ctx context.Context, injections []*injection) error {
	injections = slices.DeleteFunc(slices.Clone(injections), func(b *injection) bool { return b.Recovered != 0 }) // skip those that the fault already waited for
	for _, b := range injections {
		if b.Healed == 0 {
			b.Healed = r.rec.Now()
		}
	}
	err := r.fleet.WaitHealthy(ctx, stage.WaitTimeout)
	now := r.rec.Now()
	timeout := stage.WaitTimeout
	for _, b := range injections {
		if err == nil {
			b.Recovered = now
		}
		if b.Injected == 0 {
			b.Injected = b.Begin
		}
		waited := stage.Until(ctx, timeout, func() error {
			at, ok := r.rec.WrittenAfter(b.from())
			if !ok {
				return errNoWrite
			}
			b.Wrote = at
			return nil
		})
		switch {
		case errors.Is(waited, errNoWrite):
			timeout = 0 // do not wait again for the later injections
		case waited != nil:
			return waited
		}
	}
	if err != nil && ctx.Err() == nil {
		return &unhealthyError{err}
	}
	return ctx.Err()
}

var errNoWrite = errors.New("no write was acknowledged")

// unhealthyError reports that the cluster did not recover from a healed fault.
type unhealthyError struct{ err error }

func (e *unhealthyError) Error() string {
	return "the cluster does not become healthy: " + e.err.Error()
}
func (e *unhealthyError) Unwrap() error { return e.err }

// sleepBetween sleeps for a random time drawn from the seed.
func (r *run) sleepBetween(ctx context.Context, lo, most time.Duration) error {
	return pause(ctx, r.randomDuration(lo, most))
}

// randomDuration returns a random duration in the given range.
func (r *run) randomDuration(lo, most time.Duration) time.Duration {
	return lo + time.Duration(r.rng.Int64N(int64(most-lo)+1))
}

func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pickNodes returns n random nodes, sorted.
func (r *run) pickNodes(nodes []int, n int) []int {
	shuffled := slices.Clone(nodes)
	r.rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	shuffled = shuffled[:n]
	slices.Sort(shuffled)
	return shuffled
}

// followers returns all members except leader.
func (r *run) followers(leader int) []int {
	return slices.DeleteFunc(r.fleet.Members(), func(n int) bool { return n == leader })
}

func (r *run) names(nodes []int) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, r.fleet.Name(n))
	}
	return all
}

// start starts nodes, each with its own binary.
func (r *run) start(nodes ...int) error {
	for _, n := range nodes {
		program, env := r.programOf(n)
		env = append(env, r.segmentEnvironment()...)
		for _, name := range r.Faults {
			env = append(env, faultNamed(name).env...)
		}
		if err := r.fleet.StartWith(n, program, env...); err != nil {
			return err
		}
	}
	return nil
}
