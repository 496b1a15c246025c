package live

import (
	"context"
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
