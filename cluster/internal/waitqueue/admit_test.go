package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

func TestExtensionOfBackfillIsRejectedOnlyIfItDelays(t *testing.T) {
	for _, c := range []struct {
		name string
		// other is the duration of the job that has the other three GPUs. queued is how many GPUs the waiting claims want.
		other   time.Duration
		queued  []int64
		allowed bool
	}{
		{"the waiting claim starts sooner on another GPU", time.Hour, []int64{1}, true},
		{"the waiting claim starts later anyway", 9 * time.Hour, []int64{4}, true},
		{"the waiting claim needs the GPU", time.Hour, []int64{4}, false},
		{"the second waiting claim needs the GPU", time.Hour, []int64{3, 1}, false},
		{"the waiting claim needs the GPU, and has no expected start", 0, []int64{4}, false},
		{"the waiting claim gets the GPU, unless another job ends first", 0, []int64{1}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				(&visitor{rig: r, user: "other", gpus: 3, lasts: c.other}).want(true, "on an idle machine")
				job := &visitor{rig: r, user: "ann", gpus: 1, lasts: 2 * time.Hour}
				job.want(true, "on the last GPU")
				r.apply(tree.SetHoldTerms{Consumer: job.consumer, Backfill: true})
				for _, gpus := range c.queued {
					(&visitor{rig: r, user: "bob", gpus: gpus, lasts: 8 * time.Hour}).want(false, "on a full machine")
				}
				extension := tree.SetHold{Consumer: job.consumer, For: int64(hours(5)), Lease: 30}
				rejected, err := r.queue.Admit(t.Context(), tree.Txn{Ops: []tree.Op{extension}}, true)
				if err != nil || (rejected == nil) != c.allowed {
					t.Errorf("got %v, %v; want the extension allowed: %t", rejected, err, c.allowed)
				}
			})
		})
	}
}
