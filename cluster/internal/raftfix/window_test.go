package raftfix

import (
	"testing"
	"testing/synctest"
	"time"
)

// A leader that always has entries keeps a follower's disk busy, but builds up no queue there.
func TestWindowFollowsTheFollowersDisk(t *testing.T) {
	const ms, messages = time.Millisecond, 200
	for _, c := range []struct{ roundTrip, flush time.Duration }{{0, 8 * ms}, {2 * ms, 2 * ms}, {20 * ms, 2 * ms}, {20 * ms, 10 * ms}, {20 * ms, 30 * ms}, {20 * ms, 100 * ms}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWindow()
			sent := make(chan time.Time, messages)
			go func() {
				for range messages {
					sent <- time.Now()
					w.sent(nil)
				}
			}()
			start := time.Now()
			for i := range messages {
				at := <-sent
				time.Sleep(max(0, time.Until(at.Add(c.roundTrip))) + c.flush)
				took := time.Since(at)
				if want := c.roundTrip + minWindow*c.flush; i > messages/4 && took > want {
					t.Errorf("%v: message %d took %v, want at most %v", c, i, took, want)
				}
				w.answered(1, took, c.roundTrip)
			}
			if took, want := time.Since(start), messages*c.flush+5*c.roundTrip; took > want {
				t.Errorf("%v: all messages took %v, want at most %v", c, took, want)
			}
		})
	}
}
