package replica

import (
	"context"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/clustertest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/slowtest"
	"github.com/treenode/treenode/transport/raftnet"
)

// startSingleNode starts a one-server cluster. It returns the context of the
// leader's term.
func startSingleNode(t *testing.T) (*Replica, context.Context) {
	t.Helper()
	network, err := raftnet.Listen(raftnet.Config{Listen: clustertest.FreeAddr(t), Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	id, err := datadir.Open(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	r := New(Config{
		NodeID: "n1", DataDir: dir, Network: network, Logger: hclog.NewNullLogger(), Timing: DefaultTiming(),
		SnapshotThreshold: SnapshotThreshold, TrailingLogs: SnapshotThreshold,
	}, datadir.NewOwner(dir, id))
	t.Cleanup(func() {
		r.Stop(ErrClosed)
		err := r.Close(func() { // the log must still be open and locked, and Raft already shut down
			if _, err := r.store.LastIndex(); err != nil || r.State() != raft.Shutdown {
				t.Errorf("Raft is %s, the log says %v", r.State(), err)
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
	if _, err := r.Open(); err != nil {
		t.Fatal(err)
	}
	leads, seated := make(chan context.Context, 1), make(chan struct{})
	close(seated)
	if err := r.Start(Hooks{
		Applied: func(uint64, []byte) {}, Restored: func() {}, Seated: seated,
		Lead: func(ctx context.Context) { leads <- ctx },
	}); err != nil {
		t.Fatal(err)
	}
	if err := r.Bootstrap([]raft.Server{{ID: raft.ServerID(r.id), Address: raft.ServerAddress(network.Addr())}}); err != nil {
		t.Fatal(err)
	}
	return r, <-leads
}

// An entry's position in the log is fixed when Append returns, regardless of the
// order of waiting.
func TestAppendPreservesOrder(t *testing.T) {
	slowtest.Skip(t)
	r, _ := startSingleNode(t)
	var waits []func() (Applied, error)
	for range 20 {
		waits = append(waits, r.Append(fsm.EncodeBatch(1, nil)))
	}
	next := ^uint64(0)
	for i := len(waits) - 1; i >= 0; i-- {
		applied, err := waits[i]()
		if err != nil || applied.Index >= next {
			t.Fatalf("entry %d is at %d, the one after it at %d: %v", i, applied.Index, next, err)
		}
		next = applied.Index
	}
}

// A term that ended while its first entry was being committed is not confirmed.
func TestConfirmRejectsEndedTerm(t *testing.T) {
	slowtest.Skip(t)
	r, ctx := startSingleNode(t)
	term := r.CurrentTerm()
	ended, end := context.WithCancel(ctx)
	end()
	if r.Confirm(ended, term) != nil || r.Leads() != nil {
		t.Error("a term is led that has ended")
	}
	if r.Confirm(ctx, term+1) != nil || r.Leads() != nil {
		t.Error("another term is led than Raft's")
	}
	if l := r.Confirm(ctx, term); l == nil || r.Leads() != l {
		t.Error("the term that Raft leads is not led")
	}
}

// Raft keeps a batch until all of it is applied. At a start, a node that is nearly full has no memory for that.
func TestReplayedEntriesAreReleased(t *testing.T) {
	r := New(Config{Logger: hclog.NewNullLogger()}, datadir.NewOwner(t.TempDir(), datadir.Identity{}))
	r.hooks.Applied, r.termAtOpen = func(uint64, []byte) {}, 1
	logs := []*raft.Log{{Index: 1, Term: 1, Data: fsm.EncodeBatch(1, nil)}, {Index: 2, Term: 2, Data: fsm.EncodeBatch(2, nil)}}
	for i, response := range (fsmAdapter{r}).ApplyBatch(logs) {
		want := logs[i].Term > r.termAtOpen
		if keepsData, keepsResponse := logs[i].Data != nil, response != nil; keepsData != want || keepsResponse != want {
			t.Errorf("term %d: the data is kept: %v, and the response: %v; want %v", logs[i].Term, keepsData, keepsResponse, want)
		}
	}
}
