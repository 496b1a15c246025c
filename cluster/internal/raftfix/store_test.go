package raftfix

import (
	"errors"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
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
	synctest.Test(t, func(t *testing.T) {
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
	})
}

// unreadableEntry fails to read entry 2.
type unreadableEntry struct {
	raft.LogStore
	err error
}

func (s unreadableEntry) GetLog(index uint64, l *raft.Log) error {
	if index == 2 {
		return s.err
	}
	return s.LogStore.GetLog(index, l)
}

func TestUnreadableEntryStopsServer(t *testing.T) {
	for _, cause := range []error{syscall.EIO, raft.ErrLogNotFound} {
		runVirtual(t, cause.Error(), func(t *testing.T) {
			f, storage, config := newFollower(t)
			storage.Log = unreadableEntry{storage.Log, cause}
			f.start(storage, config)
			if accepted := f.send(1, 0, 1, 3, 3); accepted || len(f.failed) == 0 {
				t.Errorf("got the acknowledgement %t and %d failures of the server, want only a failure", accepted, len(f.failed))
			}
			f.wantApplied()
			_, transport := raft.NewInmemTransport("")
			if _, err := Start(config, discardFSM{}, storage, transport); !errors.Is(err, ErrNoStart) {
				t.Errorf("the next Start() = %v, want %v", err, ErrNoStart)
			}
		})
	}
}

// A follower would store the placeholder in place of the entry.
func TestUnreadableEntryIsNotSent(t *testing.T) {
	for name, send := range sendMethods {
		runVirtual(t, name, func(t *testing.T) {
			p := newPair(t, Hooks{})
			p.leader.leadership.log = raft.NewInmemStore()
			request := entriesRequest()
			request.Entries[1].Type = unreadEntry
			if err := send(p, request); !errors.Is(err, raft.ErrLogNotFound) {
				t.Errorf("got %v, want %v", err, raft.ErrLogNotFound)
			}
		})
	}
}

func TestUnreadableEntryStopsComparisonOfLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		storage.Log = unreadableEntry{storage.Log, syscall.EIO}
		f.start(storage, config)
		f.mustSend(1, 0, 1, 3, 0)
		if err := f.install(2, 1); err == nil {
			t.Error("a snapshot that ends at the entry is installed, want an error")
		}
		if accepted := f.send(1, 1, 3, 4, 0); accepted || len(f.failed) == 0 {
			t.Errorf("got the acknowledgement %t and %d failures of the server, want only a failure", accepted, len(f.failed))
		}
		f.wantLog(1, 3)
	})
}
