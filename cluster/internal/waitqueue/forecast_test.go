package waitqueue

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// timedLine returns a holder of all GPUs for an hour, and two visitors that want them for an hour each.
func timedLine(t *testing.T) (holder, ann, bob *visitor) {
	r := newRig(t)
	holder = &visitor{rig: r, user: "holder", gpus: 4, lasts: time.Hour}
	ann, bob = &visitor{rig: r, user: "ann", gpus: 4, lasts: time.Hour}, &visitor{rig: r, user: "bob", gpus: 4, lasts: time.Hour}
	holder.want(true, "on an idle machine")
	ann.want(false, "behind the holder")
	bob.want(false, "behind ann")
	return holder, ann, bob
}

func (v *visitor) end() tree.Time {
	hold, _ := v.view.Load().Tree.HoldOf(v.consumer)
	return hold.Until
}

func hours(n int64) tree.Time { return tree.Time(n * time.Hour.Microseconds()) }

func TestResponseAndListAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := timedLine(t)
		items, _, err := ann.queue.List(t.Context(), Selection{Limit: 10})
		if err != nil || len(items) != 2 {
			t.Fatalf("got the claims %+v, %v; want two", items, err)
		}
		for i, v := range []*visitor{ann, bob} {
			want := holder.end() + hours(int64(i))
			if v.last.Start != want || v.last.Ahead != i {
				t.Errorf("%s got the response %+v, want the start %d and %d ahead", v.user, v.last, want, i)
			}
			if items[i].Start != want || items[i].User != v.user {
				t.Errorf("item %d is %+v, want the start %d and the user %s", i, items[i], want, v.user)
			}
		}
	})
}

// The polls of a long queue use up the time for forecasts. A new claim near the front still gets one.
func TestNewClaimNearTheFrontGetsAForecast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := timedLine(t)
		q := ann.queue
		if err := q.do(t.Context(), func() { q.forecasts.throttle.next = time.Now().Add(time.Minute) }); err != nil {
			t.Fatal(err)
		}
		cyd := &visitor{rig: ann.rig, user: "cyd", gpus: 4}
		cyd.want(false, "behind bob")
		if want := holder.end() + hours(2); cyd.last.Start != want {
			t.Errorf("got %+v, want the start %d", cyd.last, want)
		}
	})
}

func TestSmallForecastOutlastsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := timedLine(t)
		var pause sync.Once
		s := scheduler.New(func(state *tree.State, consumer tree.UUID) bool {
			pause.Do(func() { time.Sleep(2 * maxForecastTime) })
			return hasHold(state, consumer)
		})
		gpus := candidates.Group{Resources: []candidates.Resource{{Class: "PGPU", Amount: 1}}}
		e, err := s.Add(scheduler.Arrival{}, scheduler.NewClaim(&candidates.Choice{
			Request:   candidates.Request{Rules: candidates.OneMachine, Groups: []candidates.Group{gpus}},
			Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{3}}}, Lease: 30,
		}))
		if err != nil {
			t.Fatal(err)
		}
		f := RunForecast(s.Simulate(scheduler.Input{State: ann.view.Load().Tree, At: clusterNow()}))
		if got, want := f.Start(e), holder.end(); got != want {
			t.Errorf("got the start %d, want %d", got, want)
		}
	})
}

func TestNewLeaderPromisesNothingAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := timedLine(t)
		time.Sleep(time.Second)
		bob.elect()
		bob.want(false, "before ann is back")
		if !bob.last.Incomplete || bob.last.Start != 0 {
			t.Errorf("got %+v, want an incomplete response without a start", bob.last)
		}
		stay(RebuildFor+3*time.Second, ann, bob)
		if want := holder.end() + hours(1); bob.last.Incomplete || bob.last.Ahead != 1 || bob.last.Start != want {
			t.Errorf("got %+v, want one ahead and the start %d", bob.last, want)
		}
	})
}

func TestListHasAllOfTheViewersClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ann, _ := timedLine(t)
		(&visitor{rig: ann.rig, user: "cyd", gpus: 1}).want(false, "behind bob")
		items, total, err := ann.queue.List(t.Context(), Selection{Limit: 1, Viewer: Owner{User: "cyd"}})
		if err != nil || total != 3 || len(items) != 2 {
			t.Fatalf("List() = %+v of %d, %v; want 2 of 3", items, total, err)
		}
		if items[1].User != "cyd" || items[1].Position != 3 {
			t.Errorf("the second item is %+v, want cyd's at position 3", items[1])
		}
	})
}

func TestExtensionTellsWhomItDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := timedLine(t)
		delays, err := ann.queue.Delays(t.Context(), Extension{Consumer: holder.consumer, For: int64(hours(3)), Lease: 30})
		var users []string
		for i, d := range delays {
			users = append(users, d.Item.User)
			if from, to := holder.end()+hours(int64(i)), clusterNow()+hours(int64(3+i)); d.Item.Start != from || d.To != to {
				t.Errorf("%s is delayed from %d to %d, want from %d to %d", d.Item.User, d.Item.Start, d.To, from, to)
			}
		}
		if want := []string{"ann", "bob"}; err != nil || !slices.Equal(users, want) {
			t.Errorf("got the delayed users %v, %v; want %v", users, err, want)
		}
	})
}

// Bob is between two polls when the GPUs come free. Ann's first job starts, and her second must leave him his turn.
func TestTurnIsKeptBetweenPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.fair = true
		r.elect()
		time.Sleep(RebuildFor)
		earlier, holder := &visitor{rig: r, user: "bob", gpus: 4}, &visitor{rig: r, user: "holder", gpus: 4}
		earlier.want(true, "on an idle machine")
		time.Sleep(time.Minute)
		earlier.release()
		holder.want(true, "on an idle machine")
		first, second, bob := &visitor{rig: r, user: "ann", gpus: 2}, &visitor{rig: r, user: "ann", gpus: 2}, &visitor{rig: r, user: "bob", gpus: 2}
		stay(time.Second, first, second, bob)
		holder.release()
		first.want(true, "after the release")
		second.want(false, "before bob is back")
		bob.want(true, "on his return")
	})
}
