package client

import (
	"testing"
	"testing/synctest"
	"time"
)

// timedState returns the state of a claim that ends after d.
func timedState(d time.Duration, revision, resumableFrom uint64) claimState {
	now := time.Now()
	return claimState{now: now, hold: &Hold{Until: new(now.Add(d))}, revision: revision, resumableFrom: resumableFrom}
}

// An unknown revision does not make a backup's end the newer one.
func TestEndWithoutRevisionOutlastsRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Held{c: &Client{renewer: newRenewer()}}
		h.adopt(timedState(4*time.Hour, 0, 1))
		h.restored = true
		h.adopt(timedState(time.Hour, 15, 1000))
		if h.end.at != 4*time.Hour || !h.endUnsaved() {
			t.Errorf("got the end %v, unsaved: %t; want 4h, true", h.end.at, h.endUnsaved())
		}
	})
}

// Another job on the same claim has returned to the restored cluster first, and has put the end back.
func TestLimitOutlastsAnEndThatWasPutBack(t *testing.T) {
	for stored, want := range map[time.Duration]time.Duration{4*time.Hour + 400*time.Millisecond: time.Hour, 5 * time.Hour: 5 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			h := &Held{c: &Client{renewer: newRenewer()}, watched: true}
			h.SetLimit(time.Hour)
			h.adopt(timedState(4*time.Hour, 20, 1))
			h.restored = true
			for range 2 {
				h.adopt(timedState(stored, 1005, 1000))
			}
			if got := h.expiry(); got != want {
				t.Errorf("with the stored end %v: got the expiry %v, want %v", stored, got, want)
			}
		})
	}
}
