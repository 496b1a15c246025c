package waitqueue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// Cyd has learned Ann's ticket. She can neither take Ann's rank with it, nor end Ann's wait.
func TestTicketServesOnlyItsOwner(t *testing.T) {
	for _, absence := range []time.Duration{0, time.Minute} {
		for _, caller := range []string{"", "cyd"} {
			synctest.Test(t, func(t *testing.T) {
				_, ann, bob := line(t, 4, 4)
				stay(absence, bob)
				cyd := &visitor{rig: ann.rig, caller: caller, user: "cyd", gpus: 4, ticket: ann.ticket}
				cyd.depart("cyd")
				stay(time.Second, cyd, ann, bob)
				ann.wantOrder("ann", "bob", "cyd")
			})
		}
	}
}

// A new leader believes the arrival time in a ticket of its predecessor, but only for one claim.
func TestTicketOfEarlierLeaderCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		old := ann.ticket
		ann.elect()
		stay(RebuildFor+time.Second, ann, bob)
		holder.release()
		ann.want(true, "after the release")
		ann.release()
		time.Sleep(2 * sweepInterval)
		ann.ticket = old
		ann.want(false, "with the same ticket")
		bob.want(true, "after her")
	})
}

func TestCancellationEndsOnlyTheSelectedWait(t *testing.T) {
	const job = "0000000a"
	for name, test := range map[string]struct {
		one  Cancellation
		all  OwnerCancellation // if one is zero
		code errs.Code
		want []string // the users whose waits end
	}{
		"the own job of two with one ID": {one: Cancellation{ID: job, By: "bob", OwnOnly: true}, want: []string{"bob"}},
		"an administrator's":             {one: Cancellation{ID: job, By: "root"}, want: []string{"ann"}},
		"another user's job":             {one: Cancellation{ID: job, By: "cyd", OwnOnly: true}, code: errs.Forbidden},
		"a job without a user":           {one: Cancellation{ID: "0000000b", OwnOnly: true}, code: errs.Forbidden},
		"an unknown job":                 {one: Cancellation{ID: "0000000c", By: "ann"}},
		"all of a user":                  {all: OwnerCancellation{Owner: Owner{User: "ann"}}, want: []string{"ann", "ann"}},
		"all of nobody":                  {all: OwnerCancellation{By: "root"}, code: errs.Invalid},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			(&visitor{rig: r, user: "holder", gpus: 4}).want(true, "on an idle machine")
			visitors := []*visitor{{user: "ann", job: job}, {user: "bob", job: job}, {job: "0000000b"}, {user: "ann", job: "0000000d"}}
			for _, v := range visitors {
				v.rig, v.gpus = r, 1
				stay(time.Second, v)
			}
			stay(ExpireAfter+2*time.Second, visitors[:3]...) // the last one has only its place
			var err error
			if test.one != (Cancellation{}) {
				_, err = r.queue.Cancel(t.Context(), test.one)
			} else {
				_, err = r.queue.CancelAll(t.Context(), test.all)
			}
			time.Sleep(time.Minute) // a client that returns to its place is checked again
			var got []string
			for _, v := range visitors {
				v.want(false, name)
				if v.last.Cause == Canceled {
					got = append(got, v.user)
				}
			}
			if errs.CodeIn(err) != test.code || !slices.Equal(got, test.want) {
				t.Errorf("%s: got the error %v and ended waits of %q, want the code %q and %q", name, err, got, test.code, test.want)
			}
		})
	}
}

// A refusal keeps GPUs from all waiting claims, so it counts only for the GPUs of the caller's own leased claim.
func TestRefusalWithholdsOnlyOwnDevices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		own, timed := tree.UUID{7}, tree.UUID{8}
		r.apply(claimOf(own, 0, 1), tree.SetHold{Consumer: own, Lease: 30}, claimOf(timed, 2), tree.SetHold{Consumer: timed, For: time.Hour.Microseconds()})
		devices := []Withheld{{Provider: gpuUUID(0)}, {Provider: gpuUUID(1)}, {Provider: gpuUUID(2)}, {Provider: gpuUUID(3)}}
		free := []tree.UUID{gpuUUID(0), gpuUUID(1)}
		for _, step := range []struct {
			refusal Refusal
			want    int
		}{
			{Refusal{Consumer: own, Project: "other", User: "cyd", Devices: devices}, 0},
			{Refusal{Consumer: own, Project: "lab", User: "bob", Devices: devices}, 0},
			{Refusal{Consumer: timed, Project: "lab", User: "cyd", Devices: devices}, 0},
			{Refusal{Consumer: own, Project: "lab", User: "cyd", Devices: devices}, 2},
			{Refusal{Consumer: own, Project: "other", User: "cyd", Free: free}, 2},
			{Refusal{Consumer: timed, Project: "lab", User: "cyd", Free: free}, 2},
			{Refusal{Consumer: own, Project: "lab", User: "cyd", Free: free}, 0},
		} {
			_, _ = r.queue.Refuse(t.Context(), step.refusal)
			if got, err := r.queue.Withheld(t.Context()); err != nil || !slices.Equal(got, devices[:step.want]) {
				t.Errorf("after %+v: got the withheld devices %v, %v; want %v", step.refusal, got, err, devices[:step.want])
			}
		}
	})
}

// claimOf returns an operation that gives Cyd the GPUs with the given numbers.
func claimOf(consumer tree.UUID, gpus ...int) tree.Claim {
	claim := tree.ConsumerClaim{Consumer: consumer, Project: "lab", User: "cyd"}
	for _, i := range gpus {
		claim.Allocations = append(claim.Allocations, tree.AllocationOf{Provider: tree.ByUUID(gpuUUID(i)), Class: "PGPU", Amount: 1})
	}
	return tree.Claim{Consumers: []tree.ConsumerClaim{claim}}
}

// The agent has reported a job on GPU 0. Only a plain leased claim of that job may pass the waiting claims.
func TestReportAdmitsNothingButTheJobsClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		holder.release()
		job, other, process := tree.UUID{7}, tree.UUID{8}, tree.UUID{9}
		ann.apply(tree.SetUnclaimed{Host: tree.ByName("host"), Uses: []tree.UnclaimedUse{
			{Job: true, Consumer: job, PID: 1, User: "cyd", Providers: []tree.UUID{gpuUUID(0)}},
			{PID: 2, User: "dan", Providers: []tree.UUID{gpuUUID(1)}},
		}})
		lease := func(consumer tree.UUID) tree.Op { return tree.SetHold{Consumer: consumer, Lease: 30} }
		both := tree.Claim{Consumers: slices.Concat(claimOf(job, 0).Consumers, claimOf(other, 2).Consumers)}
		for name, ops := range map[string][]tree.Op{
			"without a lease":      {claimOf(job, 0), tree.SetHold{Consumer: job, For: time.Hour.Microseconds()}},
			"with a second claim":  {claimOf(job, 0), lease(job), claimOf(other, 2)},
			"with two consumers":   {both, lease(job)},
			"of the job's login":   {claimOf(other, 0), lease(other), tree.SetDetails{Consumer: other, PID: 3, Login: "cyd"}},
			"of a process, no job": {claimOf(process, 1), lease(process), tree.SetDetails{Consumer: process, PID: 2, Login: "dan"}},
		} {
			if rejected, err := ann.queue.Admit(t.Context(), tree.Txn{Ops: ops}, false); rejected == nil || err != nil {
				t.Errorf("a claim %s: got %v, %v; want a rejection", name, rejected, err)
			}
		}
	})
}
