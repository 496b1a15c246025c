package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Ann and Bob have one GPU each, and a third job has the other two. The question is whether the end of Ann's helps.
func TestHelps(t *testing.T) {
	for _, c := range []struct {
		name string
		// ann and others are how long the jobs last, and wanted is how many GPUs the waiting claim wants.
		ann, others time.Duration
		wanted      int64
		bobEnds     bool
		want        bool
	}{
		{name: "nobody waits"},
		{name: "the waiter would start at once", wanted: 1, want: true},
		{name: "the waiter gets Bob's GPU", wanted: 1, bobEnds: true},
		{name: "the waiter needs Bob's too", wanted: 2, bobEnds: true, want: true},
		{name: "the others have no end", wanted: 4},
		{name: "the others end before Ann", ann: 9 * time.Hour, others: time.Hour, wanted: 4, want: true},
		{name: "the others end after Ann", ann: time.Hour, others: 9 * time.Hour, wanted: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				ann, bob := &visitor{rig: r, user: "ann", gpus: 1, lasts: c.ann}, &visitor{rig: r, user: "bob", gpus: 1, lasts: c.others}
				for _, v := range []*visitor{ann, bob, {rig: r, user: "cyd", gpus: 2, lasts: c.others}} {
					v.want(true, "on a machine with room")
				}
				if c.wanted > 0 {
					(&visitor{rig: r, user: "dan", gpus: c.wanted}).want(false, "on a full machine")
				}
				var ended []tree.UUID
				if c.bobEnds {
					ended = append(ended, bob.consumer)
				}
				if got, err := r.queue.Helps(t.Context(), ended, []tree.UUID{ann.consumer}); got != c.want || err != nil {
					t.Errorf("got %t, %v; want %t", got, err, c.want)
				}
			})
		})
	}
}
