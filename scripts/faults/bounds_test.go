package main

import (
	"testing"
	"time"
)

// reportWithRecovery returns the report of one fault with the given write gap and catch-up time.
func reportWithRecovery(wrote, well time.Duration, ticks ...delayedTick) *report {
	b := &injection{Fault: "any", What: "n1", Begin: 10e9, Injected: 10e9, Healed: 12e9, Wrote: 10e9 + wrote.Nanoseconds(), Gap: wrote}
	b.Recovered = b.Healed + well.Nanoseconds()
	b.Late = (&lagProbe{ticks: ticks}).within(b.Begin, b.end())
	return &report{RateBefore: 300, RateDuring: 300, RateAfter: 300, Bands: []*injection{b}}
}

func TestBounds(t *testing.T) {
	const ms = time.Millisecond
	during := delayedTick{At: 11e9, By: 600 * ms}
	for _, c := range []struct {
		name string
		p    *report
		of   bounds
		want string
	}{
		{"as usual", reportWithRecovery(3000*ms, 5000*ms), bounds{}, passed},
		{"late write", reportWithRecovery(3001*ms, 100*ms), bounds{}, failed},
		{"late to be well", reportWithRecovery(100*ms, 5001*ms), bounds{}, failed},
		{"own bounds, wider", reportWithRecovery(4900*ms, 59_000*ms), bounds{writeGap: 5 * time.Second, catchUp: time.Minute}, passed},
		{"own bound, narrower", reportWithRecovery(301*ms, 100*ms), bounds{writeGap: 300 * ms}, failed},
		{"the machine was busy", reportWithRecovery(3500*ms, 100*ms, during), bounds{}, invalid},
		{"busy, but well in time", reportWithRecovery(3000*ms, 5000*ms, during), bounds{}, passed},
		{"busy at another time", reportWithRecovery(3500*ms, 100*ms, delayedTick{At: 9e9, By: 600 * ms}), bounds{}, failed},
		{"busy, as machines are", reportWithRecovery(3500*ms, 100*ms, delayedTick{At: 11e9, By: 500 * ms}), bounds{}, failed},
		{"that busy explains no such recovery", reportWithRecovery(6001*ms, 100*ms, during), bounds{}, failed},
		{"a short bound is disturbed by less", reportWithRecovery(350*ms, 100*ms, delayedTick{At: 11e9, By: 60 * ms}), bounds{writeGap: 300 * ms}, invalid},
	} {
		c.p.checkBounds(func(string) bounds { return c.of })
		if c.p.decide(); c.p.Outcome != c.want {
			t.Errorf("%s: %s, want %s: %v %v", c.name, c.p.Outcome, c.want, c.p.Findings, c.p.Reasons)
		}
	}
	p := reportWithRecovery(900*ms, 100*ms)
	p.Bands[0].Refused = true
	p.checkBounds(func(string) bounds { return bounds{writeGap: 300 * ms} })
	if p.decide(); p.Outcome != passed {
		t.Errorf("a refused transfer, which is no planned one: %s", p.Outcome)
	}
	p = reportWithRecovery(100*ms, 100*ms, during)
	p.Bands[0].Wrote = 0
	p.checkBounds(func(string) bounds { return bounds{} })
	if p.decide(); p.Outcome != failed {
		t.Errorf("without any write: %s", p.Outcome)
	}
}

// A late tick counts if its delay overlaps the fault.
func TestLatenessWithin(t *testing.T) {
	l := &lagProbe{ticks: []delayedTick{{At: 10e9, By: 2 * time.Second}, {At: 20e9, By: time.Second}}}
	for _, c := range []struct {
		begin, end int64
		want       time.Duration
	}{{0, 7e9, 0}, {0, 8e9, 2 * time.Second}, {9e9, 9.5e9, 2 * time.Second}, {10e9, 30e9, 2 * time.Second}, {11e9, 30e9, time.Second}, {21e9, 30e9, 0}} {
		if got := l.within(c.begin, c.end); got != c.want {
			t.Errorf("%d to %d: %v, want %v", c.begin, c.end, got, c.want)
		}
	}
}
