package live

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

func TestStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s stops
		claim := tree.UUID{1}
		want := func(when string, want ...JobStop) {
			t.Helper()
			if got := s.of(claim); !slices.Equal(got, want) {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		s.put(JobStop{Consumer: claim, PID: 1, In: time.Minute})
		s.put(JobStop{Consumer: claim, PID: 2})
		time.Sleep(time.Second)
		want("after a second", JobStop{Consumer: claim, PID: 2}, JobStop{Consumer: claim, PID: 1, In: 59 * time.Second})
		s.put(JobStop{Consumer: claim, PID: 1, Withdrawn: true})
		want("after a withdrawal", JobStop{Consumer: claim, PID: 2})
		time.Sleep(stopTTL)
		want("after the reports have lapsed")

		for i := range uint32(2 * maxStops) {
			s.put(JobStop{Consumer: tree.UUID{2, byte(i / 100)}, PID: i}) //nolint:gosec // below 256
		}
		if got := len(s.all()); got != maxStops {
			t.Errorf("got %d reports, want %d", got, maxStops)
		}
	})
}
