package waitqueue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
)

func inUse(pid int) string { return tree.AgentReason + gpu.Process{PID: pid}.UnclaimedReason() }

func TestOnlyUseWithoutClaimKeepsReservation(t *testing.T) {
	for reason, keeps := range map[string]bool{inUse(7): true, "a new fan": false, tree.AgentReason + gpu.Missing: false} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, bob := line(t, 4, 1)
			holder.apply(tree.CordonProvider{Provider: tree.ByUUID(gpuUUID(0)), Reason: reason})
			holder.release()
			ann.want(false, "with the cordon "+reason)
			bob.want(!keeps, "with the cordon "+reason)
		})
	}
}

// Refusals and unclaimed processes that follow each other on a GPU count as one period in which it is unavailable.
func TestUnusableGPUKeepsReservationForOneHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 1)
		holder.release()
		ann.want(true, "after the release")
		device, end := tree.ByUUID(ann.refuse()), time.Now().Add(time.Hour)
		stay(30*time.Second, ann, bob)
		ann.apply(tree.CordonProvider{Provider: device, Reason: inUse(7)})
		stay(30*time.Minute, ann, bob)
		ann.apply(tree.CordonProvider{Provider: device, Reason: inUse(8)})
		stay(time.Until(end)-2*time.Second, ann, bob)
		time.Sleep(3 * time.Second)
		bob.want(true, "after an hour")
		ann.wantOrder("ann")
	})
}

func TestRefusalOfAnotherJobKeepsReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 1, 4)
		holder.release()
		ann.want(true, "after the release")
		ann.refuse()
		stay(15*time.Second, bob, &visitor{rig: ann.rig, user: "cyd", gpus: 1})
	})
}

// startJob gives a job one GPU, and returns its claim.
func (r *rig) startJob(kind jobid.Kind, id string, index int) tree.UUID {
	consumer, _ := tree.ParseUUID(kind.Mark(jobid.Consumer(id, "")))
	r.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(gpuUUID(index)), Class: gpu.Class, Amount: 1}}}}},
		tree.SetHold{Consumer: consumer, Lease: 30}, tree.SetDetails{Consumer: consumer, PID: 7})
	return consumer
}

// A job of an earlier release does not report its end, but learns of the release at its next renewal.
func TestReleasedGPUOfUnmarkedJobIsOfferedAfterHalfALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.apply(tree.Release{Consumers: []tree.UUID{r.startJob(jobid.Unmarked, "00000001", 0)}})
		ann := &visitor{rig: r, user: "ann", gpus: 4}
		stay(15*time.Second, ann)
		ann.want(true, "after half a lease")
	})
}

func TestReleasedGPUsAreOfferedOnceAllJobsHaveStopped(t *testing.T) {
	for _, reports := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			jobs := []tree.UUID{r.startJob(jobid.Foreground, "00000001", 0), r.startJob(jobid.Foreground, "00000002", 1)}
			end := func(job tree.UUID) {
				r.apply(tree.EndJob{Job: tree.JobSpec{ID: tree.JobOf(job)}, State: tree.JobCanceled})
			}
			ann := &visitor{rig: r, user: "ann", gpus: 3}
			r.apply(tree.Release{Consumers: jobs})
			over := clusterNow() + 30e6
			end(jobs[0])
			r.elect()
			stay(20*time.Second, ann)
			if ann.last.Start != over || ann.last.Withheld != nil {
				t.Errorf("got %+v, want the start %d and nothing out of service", ann.last, over)
			}
			if reports {
				end(jobs[1])
			} else {
				stay(10*time.Second, ann)
			}
			ann.want(true, "after the last job's report, or after one lease")
		})
	}
}

func TestReservedListsWhatOthersCannotGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		holder, ann := &visitor{rig: r, user: "holder", gpus: 1}, &visitor{rig: r, user: "ann", gpus: 4}
		holder.want(true, "on an idle machine")
		stay(time.Second, ann)
		wantReserved := func(when string, want int) {
			t.Helper()
			all, err := r.queue.Reserved(t.Context())
			if len(all) != want || err != nil || slices.ContainsFunc(all, func(a Reserved) bool { return a.User != "ann" }) {
				t.Errorf("%s: got %+v, %v; want %d GPUs for Ann", when, all, err, want)
			}
		}
		wantReserved("beside the holder", 3)
		holder.release()
		(&visitor{rig: r, user: "bob", gpus: 1}).want(false, "between two polls of Ann")
		wantReserved("between two polls", 4)
	})
}

// A client whose response was lost learns of its claim only after the lease has run out.
func TestExpiredClaimCanBeRefusedWhileItsPlaceIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, _, _ := line(t, 4, 4)
		c, _ := holder.view.Load().Tree.FindConsumer(holder.consumer)
		hold, _ := c.Hold()
		holder.apply(tree.EndHolds{Holds: []tree.EndedHold{{Consumer: holder.consumer, Revision: hold.Revision}}})
		for age, want := range map[time.Duration]bool{KeepPlaceFor: true, KeepPlaceFor + time.Second: false} {
			r, _ := refusalOf(holder.view.Load().Tree, holder.consumer, c.CreatedAt()+tree.Time(age.Microseconds()))
			if got := r != nil && r.user == holder.user && len(r.allocations) == 4; got != want {
				t.Errorf("after %v: got %+v, want a refusal of the holder's GPUs: %t", age, r, want)
			}
		}
	})
}
