package waitqueue

import (
	"cmp"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Ann and Bob have one GPU each, and a third job has the other two. The question is whether the end of Ann's job helps.
func TestHelps(t *testing.T) {
	for _, c := range []struct {
		name string
		// ann and others are how long the jobs last, and wanted is how many GPUs the waiting claim wants.
		ann, others time.Duration
		wanted      int64
		// claimant is the user of the waiting claim. The default is Dan.
		claimant                             string
		bobEnds, submits, hasNotice, isInner bool
		want                                 bool
	}{
		{name: "nobody waits"},
		{name: "the waiting claim would start at once", wanted: 1, want: true},
		{name: "the waiting claim gets Bob's GPU", wanted: 1, bobEnds: true},
		{name: "the waiting claim needs Bob's too", wanted: 2, bobEnds: true, want: true},
		{name: "the others have no end", wanted: 4},
		{name: "the others end before Ann", ann: 9 * time.Hour, others: time.Hour, wanted: 4, want: true},
		{name: "the others end in over an hour", ann: 9 * time.Hour, others: 61 * time.Minute, wanted: 4},
		{name: "Ann's background job waits", wanted: 1, claimant: "ann", submits: true},
		{name: "Ann waits at a terminal", wanted: 1, claimant: "ann", want: true},
		{name: "the waiting job would end with Ann's", wanted: 1, isInner: true},
		{name: "Dan's background job waits", wanted: 1, submits: true, want: true},
		{name: "Ann's notice has run out", wanted: 1, hasNotice: true, want: true},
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
					claimant := &visitor{rig: r, user: cmp.Or(c.claimant, "dan"), gpus: c.wanted, job: "0000000d", submits: c.submits}
					if c.isInner {
						claimant.within = []tree.UUID{ann.consumer}
					}
					claimant.want(false, "on a full machine")
				}
				if c.hasNotice {
					ann.getNotice()
					r.ahead.Store((tree.IdleNoticeSeconds * time.Second).Microseconds())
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

// getNotice gives the visitor's claim a notice for idle GPUs, and returns its hold.
func (v *visitor) getNotice() tree.Hold {
	hold, _ := v.view.Load().Tree.HoldOf(v.consumer)
	v.apply(tree.SetUserLimit{User: tree.EveryUser, Class: tree.IdleClass, Amount: 3600}, tree.GiveIdleNotice{Consumer: v.consumer, Revision: hold.Revision})
	hold, _ = v.view.Load().Tree.HoldOf(v.consumer)
	return hold
}

// Ann has three of four GPUs for eight hours, and Bob waits for all four.
func TestExpectedStartFollowsNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ann, bob := &visitor{rig: r, user: "ann", gpus: 3, lasts: 8 * time.Hour}, &visitor{rig: r, user: "bob", gpus: 4}
		ann.want(true, "on an empty machine")
		wantStart := func(when string, want time.Duration) {
			t.Helper()
			time.Sleep(time.Second) // let a round run
			bob.want(false, when)
			if got := time.Duration(bob.last.Start-clusterNow()) * time.Microsecond; got.Round(time.Minute) != want {
				t.Errorf("%s: got a start in %v, want %v", when, got, want)
			}
		}
		wantStart("before the notice", 8*time.Hour)
		ann.getNotice()
		wantStart("during the notice", 15*time.Minute)
		r.apply(tree.WithdrawIdleNotice{Consumer: ann.consumer})
		wantStart("after a withdrawal", 8*time.Hour)

		hold := ann.getNotice()
		delays, err := r.queue.Delays(t.Context(), Extension{Consumer: ann.consumer, For: (7 * time.Hour).Microseconds(), Lease: 30})
		if len(delays) > 0 || err != nil {
			t.Errorf("an earlier end that withdraws the notice: got the delays %+v, %v; want none", delays, err)
		}
		r.apply(tree.StopIdle{Consumer: ann.consumer, Revision: hold.Revision})
		wantStart("after the stop", 0)
		(&visitor{rig: r, user: "cyd", gpus: 1, lasts: 2 * time.Hour}).want(false, "beside the job that is stopped for Bob")
	})
}

func TestDemandCountsClientsThatArePresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		submitted := func(user string) *visitor {
			return &visitor{rig: ann.rig, user: user, gpus: 4, job: "0000000d", submits: true}
		}
		submitted("eva").want(false, "before she leaves")
		stay(ExpireAfter+2*time.Second, ann, submitted("cyd"), submitted("dan"), submitted("cyd"))
		got, err := ann.queue.Demand(t.Context())
		if want := (Demand{4, map[string]int{"cyd": 2, "dan": 1}}); !reflect.DeepEqual(got, want) || err != nil {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		holder.release()
		ann.want(true, "after the release")
	})
}

// Only the end of the owner's own claims is of no use to a submitted job.
func TestSubmittedJobIsHelpedByAnyClaimOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ann, bob := &visitor{rig: r, user: "ann", gpus: 2}, &visitor{rig: r, user: "bob", gpus: 2}
		ann.want(true, "on an idle machine")
		bob.want(true, "beside Ann")
		(&visitor{rig: r, user: "ann", gpus: 4, job: "0000000d", submits: true}).want(false, "on a full machine")
		for _, more := range [][]tree.UUID{{ann.consumer, bob.consumer}, {bob.consumer, ann.consumer}} {
			if got, err := r.queue.Helps(t.Context(), nil, more); !got || err != nil {
				t.Errorf("got %t, %v; want true", got, err)
			}
		}
	})
}
