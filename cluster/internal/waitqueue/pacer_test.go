package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// A long queue spends much time on its responses. Only the time of the round itself may postpone the next one.
func TestOnlyRoundsAreThrottled(t *testing.T) {
	// A round reads the time first, and a response after it.
	for name, c := range map[string]struct {
		slowRead  int
		postponed bool
	}{"a slow round": {1, true}, "a slow response": {2, false}} {
		synctest.Test(t, func(t *testing.T) {
			_, ann, _ := line(t, 4, 4)
			q := ann.queue
			do := func(f func()) {
				if err := q.do(t.Context(), f); err != nil {
					t.Fatal(err)
				}
			}
			do(func() {
				q.rounds.throttle.next = time.Now().Add(100 * time.Millisecond) // so that Ann's call is due before its round
				rounds, reads := q.rounds.count, 0
				q.config.Now = func() tree.Time {
					if q.rounds.count > rounds {
						reads++
					}
					if reads == c.slowRead {
						time.Sleep(time.Second)
					}
					return clusterNow()
				}
			})
			ann.want(false, "behind the holder")
			do(func() {
				if got := !q.rounds.throttle.ready(time.Now()); got != c.postponed {
					t.Errorf("%s: got a postponed round: %t, want %t", name, got, c.postponed)
				}
			})
		})
	}
}
