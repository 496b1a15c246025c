package raftfix

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// stackNames lists the library functions that store looks for on the call stack.
var stackNames = []string{raftLoop, raftStart, raftAppend, raftApply, raftInstall}

// stackRecorder is a log store that records which of stackNames call it.
type stackRecorder struct {
	*raft.InmemStore
	seen sync.Map
}

func (s *stackRecorder) record() {
	for _, name := range stackNames {
		if caller(name) != "" {
			s.seen.Store(name, true)
		}
	}
}

func (s *stackRecorder) GetLog(index uint64, l *raft.Log) error {
	s.record()
	return s.InmemStore.GetLog(index, l)
}

func (s *stackRecorder) DeleteRange(first, last uint64) error {
	s.record()
	return s.InmemStore.DeleteRange(first, last)
}

// discardFSM is a state machine without state.
type discardFSM struct{}

func (discardFSM) Apply(*raft.Log) any                 { return nil }
func (discardFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (discardFSM) Restore(io.ReadCloser) error         { return nil }

// The store identifies its callers by name, which the compiler cannot check. This test
// fails if a new version of hashicorp/raft renames one of these functions, or no longer
// uses the log from it.
func TestCallStackNamesExist(t *testing.T) {
	logs := &stackRecorder{InmemStore: raft.NewInmemStore()}
	if err := logs.StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil {
		t.Fatal(err)
	}
	addr, transport := raft.NewInmemTransport("")
	leaderAddr, leader := raft.NewInmemTransportWithTimeout("", time.Minute)
	leader.Connect(addr, transport)
	config := raft.DefaultConfig()
	config.LocalID, config.Logger, config.TrailingLogs = "follower", hclog.NewNullLogger(), 0
	follower, err := raft.NewRaft(config, discardFSM{}, logs, logs, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = follower.Shutdown().Error() }()

	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leaderAddr)}
	// The second request repeats the first, so the follower looks up entries that it has.
	for range 2 {
		var resp raft.AppendEntriesResponse
		err := leader.AppendEntries(config.LocalID, addr, &raft.AppendEntriesRequest{
			RPCHeader: header, Term: 1, PrevLogEntry: 1, PrevLogTerm: 1,
			Entries: []*raft.Log{{Index: 2, Term: 1}}, LeaderCommitIndex: 2,
		}, &resp)
		if err != nil || !resp.Success {
			t.Fatalf("AppendEntries: %+v, %v", resp, err)
		}
	}
	var resp raft.InstallSnapshotResponse
	err = leader.InstallSnapshot(config.LocalID, addr, &raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: 1, LastLogIndex: 5, LastLogTerm: 1,
		Configuration: raft.EncodeConfiguration(raft.Configuration{}),
	}, &resp, strings.NewReader(""))
	if err != nil || !resp.Success {
		t.Fatalf("InstallSnapshot: %+v, %v", resp, err)
	}

	for _, name := range stackNames {
		if _, ok := logs.seen.Load(name); !ok {
			t.Errorf("%s never called the log store; update the names in store.go", name)
		}
	}
}
