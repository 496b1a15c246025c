package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

func (v *visitor) wantCanceled() {
	v.t.Helper()
	if v.poll() || v.last.Cause != Canceled || v.last.CanceledBy != v.user {
		v.t.Fatalf("%s got %+v, want their cancellation", v.user, v.last)
	}
}

func (v *visitor) cancelAll() []Item {
	v.t.Helper()
	items, err := v.queue.CancelAll(v.t.Context(), OwnerCancellation{Owner: Owner{User: v.user}, By: v.user, Project: "lab"})
	if err != nil {
		v.t.Fatal(err)
	}
	return items
}

func TestCancelAbsentClientByID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		items, _, _ := ann.queue.List(t.Context(), Selection{Limit: 1})
		stay(5*time.Minute, bob)
		if _, err := ann.queue.Cancel(t.Context(), Cancellation{ID: items[0].ID, By: "bob", OwnOnly: true}); errs.CodeIn(err) != errs.Forbidden {
			t.Errorf("bob cancels ann's claim: got %v, want forbidden", err)
		}
		for _, found := range []bool{true, false} {
			if item, err := ann.queue.Cancel(t.Context(), Cancellation{ID: items[0].ID, By: "ann", OwnOnly: true}); err != nil || (item != nil) != found {
				t.Fatalf("got %+v, %v, want a claim: %v", item, err, found)
			}
		}
		holder.release()
		ann.wantCanceled()
		bob.want(true, "after the cancellation")
	})
}

// A client that has missed the first response returns with the ticket that it has made itself.
func TestCancellationReachesClientWithoutIssuedTicket(t *testing.T) {
	for _, absence := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			holder, _, bob := line(t, 4, 4)
			cleo := &visitor{rig: bob.rig, user: "cleo", job: "0000000a", gpus: 4}
			first := cleo.request().Ticket.String()
			cleo.ticket = first
			cleo.want(false, "on a full machine")
			stay(absence, bob)
			if item, err := bob.queue.Cancel(t.Context(), Cancellation{ID: cleo.job, By: cleo.user}); err != nil || item == nil {
				t.Fatalf("got %+v, %v, want a claim", item, err)
			}
			holder.release()
			cleo.ticket = first
			cleo.wantCanceled()
		})
	}
}

func TestCancelJobThatWaitsTwice(t *testing.T) {
	const job = "0000000a"
	for name, absence := range map[string]time.Duration{"in the queue": 0, "with a place": time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				holder := &visitor{rig: r, user: "holder", gpus: 4}
				holder.want(true, "on an idle machine")
				first := &visitor{rig: r, user: "ann", job: job, gpus: 4}
				second := &visitor{rig: r, user: "ann", job: job, gpus: 4}
				bob := &visitor{rig: r, user: "bob", job: job, gpus: 4}
				stay(time.Second, first, second, bob)
				stay(absence, first, bob)
				if item, err := r.queue.Cancel(t.Context(), Cancellation{ID: job, By: "ann", OwnOnly: true}); err != nil || item == nil {
					t.Fatalf("got %+v, %v, want a claim", item, err)
				}
				holder.release()
				first.wantCanceled()
				second.wantCanceled()
				bob.want(true, "after ann has canceled her job of the same ID")
			})
		})
	}
}

func TestCancelAll(t *testing.T) {
	for name, c := range map[string]struct {
		before, after time.Duration // ann's absence around the cancellation
		elect         bool
		listed        int
	}{
		"between two requests":  {listed: 1},
		"with a place":          {before: time.Minute},
		"beyond its place":      {before: time.Minute, after: 2 * KeepPlaceFor},
		"unknown to the leader": {before: time.Minute, elect: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				holder, ann, bob := line(t, 4, 4)
				if c.elect {
					ann.elect()
				}
				time.Sleep(c.before)
				if got := ann.cancelAll(); len(got) != c.listed {
					t.Errorf("got %+v, want %d claims", got, c.listed)
				}
				later := &visitor{rig: ann.rig, user: "ann", gpus: 4}
				later.want(false, "just after the cancellation")
				time.Sleep(c.after + 2*ExpireAfter)
				ann.wantCanceled()
				ann.wantCanceled() // the response may be lost
				stay(time.Second, bob, later)
				ann.wantOrder("bob", "ann")
				holder.release()
				bob.want(true, "after the release")
			})
		})
	}
}

func TestCancelAllOutlivesOtherCancellations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, bob := line(t, 4, 4)
		ann.elect()
		time.Sleep(time.Minute)
		ann.cancelAll()
		bob.cancelAll()
		if _, err := ann.queue.CancelAll(t.Context(), OwnerCancellation{Owner: Owner{User: "ann"}, By: "ann", Project: "other"}); err != nil {
			t.Fatal(err)
		}
		ann.wantCanceled()
		bob.wantCanceled()
	})
}

func TestCancellationSparesSameNameInAnotherProject(t *testing.T) {
	for _, absence := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			holder, ann, _ := line(t, 4, 4)
			items, _, _ := ann.queue.List(t.Context(), Selection{Limit: 1})
			time.Sleep(absence)
			_, err := ann.queue.Cancel(t.Context(), Cancellation{ID: items[0].ID, By: "ann", OwnOnly: true, Project: "other"})
			if errs.CodeIn(err) != errs.Forbidden {
				t.Errorf("by ID after %v: got %v, want forbidden", absence, err)
			}
			items, err = ann.queue.CancelAll(t.Context(), OwnerCancellation{Owner: Owner{User: "ann"}, By: "ann", Project: "other"})
			if err != nil || len(items) != 0 {
				t.Errorf("all after %v: got %+v, %v, want no claim", absence, items, err)
			}
			holder.release()
			ann.want(true, "after the release")
		})
	}
}

func TestCancelAllSparesLaterClaimsAfterTimeIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := line(t, 4, 4)
		ann.ahead.Store(time.Hour.Microseconds())
		ann.cancelAll()
		ann.ahead.Store(0)
		later := &visitor{rig: ann.rig, user: "ann", gpus: 4}
		later.want(false, "after the correction")
		time.Sleep(2 * ExpireAfter)
		later.want(false, "after an absence")
		ann.wantOrder("ann")
	})
}

// An administrator may wait on a user's behalf, with a token that stays valid.
func TestRemovedUserGetsNothingThatTheRemovalFrees(t *testing.T) {
	for _, betweenPolls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.apply(tree.AddUser{Name: "ann", Project: "lab", Roles: []string{"user"}, Token: "t", Hash: tree.TokenHash{1}})
			(&visitor{rig: r, user: "ann", gpus: 4}).want(true, "on an idle machine")
			ann, bob := &visitor{rig: r, caller: "root", user: "ann", gpus: 4}, &visitor{rig: r, user: "bob", gpus: 4}
			stay(time.Second, ann, bob)
			r.apply(tree.RemoveUser{Name: "ann", Release: true})
			if betweenPolls {
				bob.poll()
			}
			if ann.poll() || ann.last.Cause != Canceled {
				t.Fatalf("the removed user got %+v, want a cancellation", ann.last)
			}
			if !betweenPolls {
				bob.want(true, "after the removal")
			}
		})
	}
}

// Cancellations select by these, so a wrong match would end another person's wait.
func TestWhoOwnsAWaitingClaim(t *testing.T) {
	ann := Owner{User: "ann", Login: "a"}
	for _, c := range []struct {
		owner       Owner
		user, login string
		want        bool
	}{
		{ann, "ann", "b", true}, {ann, "bob", "a", false}, {ann, "", "a", true}, {ann, "unknown", "a", true}, {ann, "unknown", "b", false},
		{Owner{User: "ann"}, "", "", false}, {Owner{Login: "a"}, "", "b", false}, {Owner{User: "unknown"}, "unknown", "b", true},
	} {
		if got := c.owner.Matches(c.user, c.login); got != c.want {
			t.Errorf("got %t, want %+v", got, c)
		}
	}
	for _, other := range []Item{{ID: "a"}, {Project: "a"}, {User: "a"}, {Login: "a"}} {
		if other.isSameJob(&Item{}) {
			t.Errorf("%+v is the same job as the zero item, want another", other)
		}
	}
	if err := new(Queue).checkCancellation(Cancellation{OwnOnly: true}, &Item{}); errs.CodeIn(err) != errs.Forbidden {
		t.Errorf("a caller without a name cancels a claim without a user: got %v, want forbidden", err)
	}
}
