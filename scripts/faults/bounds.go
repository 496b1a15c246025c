package main

import (
	"fmt"
	"time"
)

// bounds are a fault's recovery time limits. Zero fields take the defaults.
type bounds struct {
	// writeGap limits the time without an acknowledged write, measured from the injection or, if the
	// quorum was lost, from the healing.
	writeGap time.Duration
	// catchUp limits the time from the healing until all nodes have caught up.
	catchUp time.Duration
	// p50 and p99 limit percentiles of the write gap, given enough samples. Zero means no limit.
	p50, p99 time.Duration
}

// defaultBounds apply to faults that set none.
var defaultBounds = bounds{writeGap: 3 * time.Second, catchUp: 5 * time.Second}

// Bounds shared by several faults.
var (
	// restartBounds apply if all nodes of a quorum restart: they must wait for each other before an
	// election.
	restartBounds = bounds{writeGap: 5 * time.Second}
	// reopenBounds apply to a node whose disk failed. It probes the disk every second, rereads its log
	// and catches up, which takes 100 MB if a client is filling the disk.
	reopenBounds = bounds{writeGap: 5 * time.Second, catchUp: 10 * time.Second}
	// rebuildBounds apply to a node that lost its data and fetches all of it from the others.
	rebuildBounds = bounds{catchUp: time.Minute}
)

// withDefaults fills in the zero fields.
func (b bounds) withDefaults() bounds {
	if b.writeGap == 0 {
		b.writeGap = defaultBounds.writeGap
	}
	if b.catchUp == 0 {
		b.catchUp = defaultBounds.catchUp
	}
	return b
}

// maxDriverLag caps the scheduling delay that the driver may see during a measurement; for short bounds
// the cap is a sixth of the bound. A longer delay means that the cluster was starved of CPU too.
const maxDriverLag = 500 * time.Millisecond

// maxExcusedFactor limits the allowance for a busy machine: a time above this multiple of its bound is
// always a failure, because a brief scheduling delay cannot explain it.
const maxExcusedFactor = 2

// allowedLag returns the driver delay up to which a bound can be judged.
func allowedLag(limits time.Duration) time.Duration { return min(maxDriverLag, limits/6) }

// boundsOf returns a fault's bounds. An unknown fault, as from an older campaign, gets the defaults.
func boundsOf(name string) bounds {
	for _, f := range faults() {
		if f.name == name {
			return f.bounds
		}
	}
	return bounds{}
}

// checkBound compares a measured time with its bound. A violation is a finding, or makes the run
// invalid if the machine was too busy.
func (p *report) checkBound(b *injection, what string, took, limits time.Duration, never bool) {
	if took <= limits && !never {
		return
	}
	text := fmt.Sprintf("%s (%s): %s %v, the bound is %v", b.Fault, b.What, what, seconds(took), limits)
	late := b.Late
	if !never && late > allowedLag(limits) && took <= maxExcusedFactor*limits {
		p.Reasons = append(p.Reasons, fmt.Sprintf("%s; but the driver itself was delayed by %v", text, late.Round(time.Millisecond)))
		return
	}
	p.addFinding("recovery takes too long", text)
}

// checkBounds checks the recovery times of all injections.
func (p *report) checkBounds(boundsFor func(fault string) bounds) {
	for _, b := range p.Bands {
		if b.Recovered == 0 {
			continue // already reported: the cluster did not recover
		}
		limits := boundsFor(b.Fault)
		if b.Refused {
			limits.writeGap = 0
		}
		limits = limits.withDefaults()
		p.checkBound(b, "no write for", b.Gap, limits.writeGap, b.Wrote == 0)
		p.checkBound(b, "after the fault ended, recovery took", b.catchUpTime(), limits.catchUp, false)
	}
}

// end returns the time of the injection's last event.
func (b *injection) end() int64 { return max(b.Recovered, b.Healed, b.Wrote) }
