package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// After the time is set back, claims keep their order and none has arrived in the future.
func TestArrivalsAfterTimeIsSetBack(t *testing.T) {
	const corrected, wrong = tree.Time(1000e6), tree.Time(9000e6)
	now := corrected
	q := New(Config{View: fsm.New(nil).View, Now: func() tree.Time { return now }})
	var waiting []*waitingClaim
	for _, now = range []tree.Time{corrected - 1e6, wrong, wrong + 1e6, wrong + 2e6, corrected} {
		w, err := q.add(&call{Claim: scheduler.NewClaim(&candidates.Choice{})})
		if err != nil {
			t.Fatal(err)
		}
		waiting = append(waiting, w)
	}
	for i, want := range []tree.Time{corrected - 1e6, corrected + 1, corrected + 2, corrected + 3, corrected + 4} {
		if got := waiting[i].ticket.Since; got != want {
			t.Errorf("claim %d arrived at %d, want %d", i, got, want)
		}
	}
}

// A node dates a new claim when it receives it, a moment before the queue does. The small correction redates nobody.
func TestNewClaimGoesLastAfterTimeIsSetBack(t *testing.T) {
	const corrected = tree.Time(1000e6)
	for _, wrong := range []tree.Time{corrected + 4e6, corrected + 3600e6} {
		now := wrong
		q := New(Config{View: fsm.New(nil).View, Now: func() tree.Time { return now }})
		q.term.first = false
		arrive := func(stamped tree.Time) tree.Time {
			request := Request{Claim: scheduler.NewClaim(&candidates.Choice{}), Ticket: Ticket{Since: stamped}}
			w, err := q.add(&call{Request: request})
			if err != nil {
				t.Fatal(err)
			}
			return w.ticket.Since
		}
		arrive(wrong)
		now = corrected
		second := arrive(corrected - 1000)
		if want := q.waiting.lastArrival; second != want {
			t.Errorf("set back from %d: the second claim arrived at %d, want the last place, %d", wrong, second, want)
		}
	}
}

func TestRedatedTicketKeepsItsPlaceUnderANewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		holder, ann, bob := &visitor{rig: r, user: "holder", gpus: 4}, &visitor{rig: r, user: "ann", gpus: 4}, &visitor{rig: r, user: "bob", gpus: 4}
		holder.want(true, "on an idle machine")
		time.Sleep(2 * KeepPlaceFor) // until unsigned tickets no longer pass for those of an older version
		r.ahead.Store(time.Hour.Microseconds())
		stay(time.Second, ann, bob)
		r.ahead.Store(0)
		time.Sleep(time.Second)

		before := ann.ticket
		stay(time.Second, ann)
		ann.ticket = before // the response was lost
		stay(ExpireAfter+4*time.Second, ann, bob)
		r.wantOrder("ann", "bob")

		r.elect()
		stay(time.Minute, bob)
		stay(time.Second, ann)
		r.wantOrder("ann", "bob")
	})
}
