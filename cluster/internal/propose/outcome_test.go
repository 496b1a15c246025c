package propose_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/cluster/internal/propose"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// hop is the Raft and the network below a Proposer.
type hop struct {
	propose.Replica
	propose.Others
	stopped <-chan struct{}
	append  func() error                                             // nil on a follower
	call    func(context.Context, peer.Verb, []byte) ([]byte, error) // nil on the leader
}

func (hop) View() *fsm.View                                   { return &fsm.View{Tree: tree.New().WithRules(tree.RulesNewest)} }
func (h hop) Leader() (addr string, self, ok bool)            { return "leader", h.call == nil, true }
func (hop) LeaderChanged() <-chan struct{}                    { return nil }
func (hop) Leads() *replica.Term                              { return new(replica.Term) }
func (hop) Usable() error                                     { return nil }
func (h hop) Stopped() <-chan struct{}                        { return h.stopped }
func (hop) EnsureReadable(context.Context, fsm.Command) error { return nil }
func (hop) Now() tree.Time                                    { return tree.Time(time.Now().UnixMicro()) }
func (h hop) Stamp() (tree.Time, error)                       { return h.Now(), nil }

func (h hop) Append([]byte) func() (replica.Applied, error) {
	return func() (replica.Applied, error) { return replica.Applied{}, h.append() }
}

func (h hop) Call(ctx context.Context, _ string, verb peer.Verb, body []byte) ([]byte, error) {
	return h.call(ctx, verb, body)
}

func (hop) UntilReplaced(ctx context.Context, _ string) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

func (h hop) start(t *testing.T) *propose.Proposer {
	h.stopped = t.Context().Done()
	return propose.New(propose.Config{
		Replica: h, Gate: h, Others: h, Timeout: time.Second,
		Observe: func(event.Event) {}, CheckSpace: func() (bool, error) { return false, nil },
	})
}

// follower serves the API, and forwards its writes.
type follower struct {
	api.Node
	proposer *propose.Proposer
}

// Propose has time for a few attempts. Its deadline falls between two, and long before the client's.
func (f follower) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 53*time.Millisecond)
	defer cancel()
	return f.proposer.Propose(ctx, cmd)
}

func (follower) CutOff() bool { return false }

func (f follower) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	api.New(f, api.Config{}).ServeHTTP(w, r)
	return w.Result(), nil
}

// wantOutcome writes through a follower, and checks the kind of the client's error. The leader's log
// fails with logErr, and network passes the response on. All retries find no leader.
func wantOutcome(t *testing.T, want wire.Kind, logErr error, network func([]byte) ([]byte, error)) {
	synctest.Test(t, func(t *testing.T) {
		var appended atomic.Bool
		leader := hop{append: func() error {
			appended.Store(true)
			return logErr
		}}.start(t)
		proposer := hop{call: func(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
			if appended.Load() {
				return nil, &peer.Error{Code: peer.CodeNotLeader}
			}
			resp, err := leader.HandleForward(ctx, body)
			if err != nil {
				return nil, err
			}
			return network(resp)
		}}.start(t)
		c, err := client.New([]string{"http://127.0.0.1:1"}, client.WithTimeout(time.Second),
			client.WithHTTPClient(&http.Client{Transport: follower{storetest.New(), proposer}}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = c.CreateProvider(t.Context(), client.CreateProvider{Name: "host"})
		if got, ok := errors.AsType[*client.Error](err); !ok || got.Kind != want || !appended.Load() {
			t.Errorf("got %v (reached the leader's log: %v), want an error of the kind %q from there", err, appended.Load(), want)
		}
	})
}

// A write that may have been applied must never be reported as not applied, or as rejected.
func TestOutcomeOnEveryHop(t *testing.T) {
	kinds := map[errs.Code]wire.Kind{
		errs.OutcomeUnknown: wire.Unknown, errs.Halted: wire.Unknown, errs.Internal: wire.Unknown, "of a later version": wire.Unknown,

		errs.NoLeader: wire.NotApplied, errs.NotReady: wire.NotApplied, errs.Busy: wire.NotApplied,
		errs.Deadline: wire.NotApplied, errs.Stopping: wire.NotApplied, errs.MemoryFull: wire.NotApplied,

		errs.TooLarge: wire.Rejected, errs.MemberNotFound: wire.Rejected, errs.MemberExists: wire.Rejected, errs.ClusterMismatch: wire.Rejected,
		errs.LastVoter: wire.Rejected, errs.Invalid: wire.Rejected, errs.Forbidden: wire.Rejected,
	}
	deliver := func(resp []byte) ([]byte, error) { return resp, nil }
	for _, code := range append(errs.Codes(), "of a later version") {
		t.Run(string(code), func(t *testing.T) { wantOutcome(t, kinds[code], errs.New(code, nil, "injected"), deliver) })
	}
	t.Run("no code", func(t *testing.T) { wantOutcome(t, wire.Unknown, io.EOF, deliver) })

	for name, network := range map[string]func([]byte) ([]byte, error){
		"lost response":      func([]byte) ([]byte, error) { return nil, &peer.CallError{Sent: true, Err: io.EOF} },
		"truncated response": func(resp []byte) ([]byte, error) { return resp[:3], nil },
		"unreadable result":  func(resp []byte) ([]byte, error) { return append([]byte{0}, resp[1:]...), nil },
		"unknown peer code":  func(resp []byte) ([]byte, error) { return append([]byte{200}, resp[1:]...), nil },
	} {
		t.Run(name, func(t *testing.T) { wantOutcome(t, wire.Unknown, errs.New(errs.Busy, nil, "injected"), network) })
	}
}
