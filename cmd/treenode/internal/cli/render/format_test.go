package render

import (
	"testing"
	"time"
)

// A time on another day includes its date.
func TestClockText(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.FixedZone("", 3600))
	for at, want := range map[time.Time]string{
		now.Add(-time.Hour).UTC():      "11:00",
		now.Add(-13 * time.Hour).UTC(): "2026-01-30 23:00",
	} {
		if got := Clock(at, now); got != want {
			t.Errorf("%s is told as %q, want %q", at, got, want)
		}
	}
}
