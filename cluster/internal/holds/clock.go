package holds

import "time"

// maxClockStep is the longest gap between two ticks that still counts as elapsed time.
const maxClockStep = 2 * time.Second

// leaseClock measures lease time since the start of a term. It skips gaps of maxClockStep or more
// between ticks: the node was frozen or starved of CPU then, and could not receive renewals either.
type leaseClock struct {
	elapsed  time.Duration
	lastTick time.Time // with a monotonic reading
}

// now returns the current time on this clock without advancing it. It may exceed the result of the
// next tick, which is harmless: a renewal then lasts slightly longer.
func (c *leaseClock) now() time.Duration {
	return c.elapsed + min(time.Since(c.lastTick), maxClockStep)
}

// tick advances the clock, and reports whether the node was responsive since the last tick.
func (c *leaseClock) tick() (now time.Duration, responsive bool) {
	step := time.Since(c.lastTick)
	c.lastTick = time.Now()
	if step < maxClockStep {
		c.elapsed += step
	}
	return c.elapsed, step < maxClockStep
}
