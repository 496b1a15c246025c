package main

import (
	"slices"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// distantDelay is half of a round trip that is long enough for many batches of writes and reads to be in flight.
const distantDelay = 10 * time.Millisecond

// distantFaults returns variants of some of the given faults, for a cluster whose nodes are far apart.
func distantFaults(plain []fault) (distant []fault) {
	chosen := []string{"kill-leader", "pause-leader", "rolling-restart", "partition-leader", "partition-flap", "mixed-versions"}
	for _, f := range plain {
		if !slices.Contains(chosen, f.name) {
			continue
		}
		f.summary = f.name + " with a round trip of " + (2 * distantDelay).String() + ", unless mixed with faults that have none"
		f.name = "far-" + f.name
		f.needs = stage.Wires
		f.delay = distantDelay
		f.clientFactor = 2
		distant = append(distant, f)
	}
	return distant
}

// delay returns how long every packet between nodes takes throughout the run. It is the lowest of the
// faults' delays, because their bounds hold for no longer one.
func (p *plan) delay() time.Duration {
	delay := distantDelay
	for _, name := range p.Faults {
		delay = min(delay, faultNamed(name).delay)
	}
	return delay
}
