package live

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// newLeader returns the Service of a leader whose state has the operations applied, and a function that sends it a request
// through a follower.
func newLeader(t *testing.T, ops ...tree.Op) (leader *Service, send func(Request) Response) {
	t.Helper()
	state, _, err := tree.New().Apply(tree.Time(time.Now().UnixMicro()), tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	view := func() *fsm.View { return &fsm.View{Tree: state} }
	now := func() tree.Time { return tree.Time(time.Now().UnixMicro()) }
	queue := waitqueue.New(waitqueue.Config{View: view, Now: now})
	go queue.Run(t.Context())
	leader = New(Config{View: view, Now: now, Queue: func() *waitqueue.Queue { return queue }})
	return leader, func(req Request) Response {
		t.Helper()
		resp, err := followerOf(leader).Do(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
}

func followerOf(leader *Service) *Service {
	return New(Config{
		Leader: func() (string, bool, bool) { return "leader", false, true },
		Call: func(ctx context.Context, _ string, _ peer.Verb, body []byte) ([]byte, error) {
			return leader.HandlePeer(ctx, body)
		},
	})
}

// The idle limit may count only the time in which the agent would have seen short bursts of work.
func TestWatchedIsTheLatestReadingOfEachGPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := tree.UUID{1}, tree.UUID{2}
		s, send := newLeader(t, tree.CreateProvider{UUID: a, Name: "a"}, tree.CreateProvider{UUID: b, Name: "b"})
		send(Request{Report: []Sample{{Provider: a, IdleSeconds: 900, WatchedSeconds: 900}, {Provider: b, IdleSeconds: 900, WatchedSeconds: 30}}})
		time.Sleep(time.Minute)
		send(Request{Report: []Sample{{Provider: a}}})
		for provider, want := range map[tree.UUID]struct{ idle, age time.Duration }{a: {0, 0}, b: {30 * time.Second, time.Minute}} {
			if idle, received := s.Watched(provider); idle != want.idle || time.Since(received) != want.age {
				t.Errorf("%s: got %v idle in a reading of %v ago, want %v and %v", provider, idle, time.Since(received), want.idle, want.age)
			}
		}
	})
}

// A stopped timed claim is released once HasJob is false, so every job on it must count until its report ends.
func TestHasJobUntilTheLastReportEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, send := newLeader(t, tree.CreateProvider{UUID: tree.UUID{3}, Name: "a"})
		claim := tree.UUID{1}
		for i, step := range []struct {
			stop  JobStop
			after time.Duration
			want  bool
		}{
			{JobStop{Consumer: tree.UUID{2}, Host: "a", PID: 1}, 0, false},
			{JobStop{Consumer: claim, Host: "a", PID: 1, In: time.Minute, BeforeEnd: true}, 0, true},
			{JobStop{Consumer: claim, Host: "b", PID: 1, Withdrawn: true}, 0, true},
			{JobStop{Consumer: claim, Host: "a", PID: 2, Withdrawn: true}, stopTTL - time.Second, true},
			{JobStop{Consumer: claim, Host: "a", PID: 1}, stopTTL - time.Second, true},
			{JobStop{Consumer: tree.UUID{2}, Host: "a", PID: 1}, 0, true},
			{JobStop{Consumer: tree.UUID{2}, Host: "a", PID: 1}, time.Second, false},
		} {
			send(Request{Stop: &step.stop})
			time.Sleep(step.after)
			if got := s.HasJob(claim); got != step.want {
				t.Errorf("after step %d: got a job: %t, want %t", i, got, step.want)
			}
		}
	})
}

func TestLeaderReportsIdleClaimsAndTheirJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ops []tree.Op
		gpus, idle, busy := []tree.UUID{{1}, {2}, {3}}, tree.UUID{7}, tree.UUID{8}
		one := func(i int) tree.AllocationOf {
			return tree.AllocationOf{Provider: tree.ByUUID(gpus[i]), Class: "PGPU", Amount: 1}
		}
		for _, id := range gpus {
			inventory := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
			ops = append(ops, tree.CreateProvider{UUID: id, Name: id.String()},
				tree.SetInventories{Provider: tree.ByUUID(id), Inventories: []tree.InventoryOf{{Class: "PGPU", Inventory: inventory}}})
		}
		s, send := newLeader(t, append(ops, tree.Claim{Consumers: []tree.ConsumerClaim{
			{Consumer: busy, Allocations: []tree.AllocationOf{one(0)}}, {Consumer: idle, Allocations: []tree.AllocationOf{one(1), one(2)}},
		}})...)
		time.Sleep(minIdle)
		s.SetSpared(map[tree.UUID]string{idle: "nobody waits", busy: "it works"})
		report := []Sample{{Provider: gpus[0]}, {Provider: gpus[1], IdleSeconds: 900}, {Provider: gpus[2], IdleSeconds: 900}}
		if got, want := send(Request{Report: report, UsageOf: gpus}).Spared, []Spared{{idle, "nobody waits"}}; !slices.Equal(got, want) {
			t.Errorf("got the spared claims %+v, want %+v", got, want)
		}
		if got := send(Request{Idle: true}).Usage; len(got) != 2 {
			t.Errorf("got the idle GPUs %+v, want two", got)
		}
		// Everybody may ask for all stops.
		stop := JobStop{Consumer: idle, Host: "private", Command: "private", PID: 1, In: time.Minute, BeforeEnd: true}
		got := send(Request{Stop: &stop, AllStops: true}).Stops
		if stop.Host, stop.Command = "", ""; !slices.Equal(got, []JobStop{stop}) {
			t.Errorf("got the stops %+v, want %+v", got, stop)
		}
	})
}
