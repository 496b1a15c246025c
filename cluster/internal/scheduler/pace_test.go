package scheduler

import (
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// postpone is a Pacer that postpones the work for which it returns true.
type postpone func(Work) bool

func (p postpone) Run(w Work, f func()) bool {
	if p(w) {
		return false
	}
	f()
	return true
}

func isRepeated(w Work) bool { return w.Repeated }

// An old plan may no longer say when its owner can start. No end is then early enough for backfill.
func TestNoBackfillIntoReservationWithUnknownStart(t *testing.T) {
	for name, change := range map[string]func(f *farm, small *Entry){
		"the earlier claim leaves": func(f *farm, small *Entry) { f.scheduler.Remove(small) },
		"a job loses its end": func(f *farm, _ *Entry) {
			f.permanent[f.consumer("running")] = true
			f.apply(tree.SetHold{Consumer: f.consumer("running")})
		},
		"a GPU is cordoned": func(f *farm, _ *Entry) { f.apply(tree.CordonProvider{Provider: tree.ByName("m1-gpu3")}) },
	} {
		t.Run(name, func(t *testing.T) {
			inBothOrders(t, 1, 4, func(_ *testing.T, f *farm) {
				f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 8)})
				f.join("running", 1, also("VCPU", 2), lasts(time.Hour))
				small := f.join("small", 1, also("VCPU", 8))
				f.join("large", 4)
				f.join("month", 1, lasts(720*time.Hour))
				f.want("at first", f.serve(), "running")
				f.pacer = postpone(isRepeated)
				change(f, small)
				f.want("with the old plans", f.serve(), "")
			})
		})
	}
}

func TestPostponedSearchKeepsItsClaimWaiting(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.pacer = postpone(func(w Work) bool { return w.Kind == Search })
	f.join("hard", 2, func(c *testClaim) { c.hard = true })
	f.join("same shape", 2, project("q"))
	f.want("while the search is postponed", f.serve(), "")
	f.pacer = nil
	f.want("after the search", f.serve(), "hard")
}

func TestNoClaimIsRejectedOnAnOldVerdict(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.join("running", 1)
	f.join("too large", 3)
	next := f.join("next", 3)
	next.Skip = true // so that the shape and its verdict remain
	f.want("with two GPUs", f.serve(), "running -too large")
	f.addGPU()
	next.Skip = false
	f.pacer = postpone(func(Work) bool { return true })
	f.want("with three GPUs", f.serve(), "")
	f.release("running")
	f.want("on the idle machine", f.serve(), "next")
}

// By the old plan, the large claim has room after two hours. But another machine is free now, and only the limit is in its way.
func TestShareIsNotLentOnAnOldPlan(t *testing.T) {
	f := newFarm(t, 3, 2)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 2})
	f.join("two hours", 1, below(1), project("q"), lasts(2*time.Hour))
	f.join("three hours", 1, below(2), project("q"), lasts(3*time.Hour))
	f.join("own", 1, below(3), lasts(time.Minute))
	f.join("four hours", 1, below(3), project("q"), lasts(4*time.Hour))
	f.join("large", 2)
	f.want("at first", f.serve(), "two hours three hours own four hours")
	f.serve()
	f.pacer = postpone(isRepeated)
	f.release("three hours")
	f.join("hour", 1, below(1), lasts(time.Hour))
	f.want("with the old plan", f.serve(), "")
	f.release("own")
	f.want("within the limit", f.serve(), "large")
}
