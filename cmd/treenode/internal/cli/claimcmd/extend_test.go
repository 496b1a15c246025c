package claimcmd

import (
	"testing"
	"time"
)

func TestDescribeDelay(t *testing.T) {
	now := time.Now()
	from := now.Add(time.Hour)
	for want, to := range map[string]*time.Time{
		"at an unknown time instead of in 1h": nil,
		"in 3h instead of in 1h":              new(from.Add(2 * time.Hour)),
		"in 1h, 10s later than before":        new(from.Add(10 * time.Second)),
	} {
		if got := describeDelay(from, to, now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
