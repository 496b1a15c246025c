package live

import (
	"context"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jsontest"
)

func TestFollowerErrors(t *testing.T) {
	lost := &peer.CallError{Sent: true, Err: context.DeadlineExceeded}
	for name, c := range map[string]struct {
		req  Request
		err  error
		want errs.Code
	}{
		"old leader":        {Request{QueueLimit: 1}, &peer.Error{Code: peer.CodeBadRequest, Message: "unknown verb"}, errs.NotReady},
		"lost read":         {Request{QueueLimit: 1}, lost, errs.NoLeader},
		"lost cancellation": {Request{Cancel: &waitqueue.Cancellation{ID: "a"}}, lost, errs.OutcomeUnknown},
	} {
		s := New(Config{
			Leader: func() (string, bool, bool) { return "leader", false, true },
			Call:   func(context.Context, string, peer.Verb, []byte) ([]byte, error) { return nil, c.err },
		})
		if _, err := s.Do(t.Context(), c.req); errs.CodeIn(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

func TestSamplesAreLimitedToExistingProviders(t *testing.T) {
	a, b, unknown := tree.UUID{1}, tree.UUID{2}, tree.UUID{3}
	empty := fsm.New(nil).View().Tree
	state, _, err := empty.Apply(1, tree.Txn{Ops: []tree.Op{tree.CreateProvider{UUID: a, Name: "a"}, tree.CreateProvider{UUID: b, Name: "b"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var s samples
	s.put(state, 5, []Sample{{Provider: a, MemoryMiB: 7, At: 99}, {Provider: unknown}})
	if got := s.get([]tree.UUID{a, b, unknown}); len(got) != 1 || got[0] != (Sample{Provider: a, MemoryMiB: 7, At: 5}) {
		t.Errorf("samples: %+v", got)
	}
	later := tree.Time(2 * sampleTTL.Microseconds())
	s.put(state, later, []Sample{{Provider: b}})
	if got := s.get([]tree.UUID{a, b}); len(got) != 1 || got[0].Provider != b {
		t.Errorf("after a's sample expired: %+v", got)
	}
	s.put(empty, later+tree.Time(pruneInterval.Microseconds()), nil)
	if s.len() != 0 {
		t.Errorf("%d samples of removed providers", s.len())
	}
}

func TestPeerJSON(t *testing.T) {
	jsontest.Golden(t, "testdata/json.golden", map[string]any{
		"Request": Request{}, "Response": Response{}, "Sample": Sample{},
		"Owner": waitqueue.Owner{}, "Cancellation": waitqueue.Cancellation{}, "Item": waitqueue.Item{},
	})
}
