package raftfix

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/logstore"
)

// recorder is a state machine that records the applied indexes.
type recorder struct {
	mu      sync.Mutex
	applied []uint64
}

func (r *recorder) Apply(l *raft.Log) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.applied = append(r.applied, l.Index)
	return nil
}

func (*recorder) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("not here") }
func (*recorder) Restore(r io.ReadCloser) error       { return r.Close() }

func (r *recorder) seen() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.applied)
}

// testFollower is a Raft follower for which the test acts as the leader. It needs virtual time.
type testFollower struct {
	t       *testing.T
	raft    *raft.Raft
	machine recorder
	store   *logstore.Store
	snaps   raft.SnapshotStore // the wrapped store that Raft uses
	addr    raft.ServerAddress
	leader  raft.Transport
	failed  chan error
}

// newFollower returns a follower that has not started, with its storage and configuration.
func newFollower(t *testing.T) (*testFollower, Storage, *raft.Config) {
	t.Helper()
	dir := t.TempDir()
	f := &testFollower{t: t, failed: make(chan error, 8)}
	fail := func(err error) { f.failed <- err }
	var err error
	if f.store, err = logstore.Open(filepath.Join(dir, "log"), logstore.Options{OnFailure: fail}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.store.Close() })
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "f", hclog.NewNullLogger()
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = time.Hour, time.Hour, time.Hour
	return f, Storage{Log: f.store, Stable: f.store, Snapshots: snaps, Failed: fail, MayVote: func() bool { return true }}, config
}

// startFollower starts a follower without a receiver, so that Raft sees every snapshot.
func startFollower(t *testing.T) *testFollower {
	t.Helper()
	f, storage, config := newFollower(t)
	f.start(storage, config)
	return f
}

func (f *testFollower) start(storage Storage, config *raft.Config) {
	f.t.Helper()
	_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	addr, own := raft.NewInmemTransportWithTimeout("follower", time.Minute)
	leader.Connect(addr, own)
	f.addr, f.leader = addr, leader
	logs := &store{LogStore: storage.Log, stable: storage.Stable, failed: storage.Failed, mayVote: storage.MayVote}
	f.snaps = snapshotStore{storage.Snapshots, logs}
	var err error
	if f.raft, err = start(config, &f.machine, logs, storage.Snapshots, own); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = f.raft.Shutdown().Error() })
}

func header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
}

// send appends entries first to last of the given term after an entry of prevTerm,
// with the given commit index. It reports whether the follower accepted them.
func (f *testFollower) send(term, prevTerm, first, last, commit uint64) bool {
	f.t.Helper()
	request := &raft.AppendEntriesRequest{RPCHeader: header(), Term: 9, PrevLogEntry: first - 1, PrevLogTerm: prevTerm, LeaderCommitIndex: commit}
	for i := first; i <= last; i++ {
		request.Entries = append(request.Entries, &raft.Log{Index: i, Term: term, Data: []byte{byte(i)}})
	}
	var resp raft.AppendEntriesResponse
	if err := f.leader.AppendEntries("f", f.addr, request, &resp); err != nil {
		f.t.Fatal(err)
	}
	return resp.Success
}

// mustSend is like send, for entries that the follower must accept.
func (f *testFollower) mustSend(term, prevTerm, first, last, commit uint64) {
	f.t.Helper()
	if !f.send(term, prevTerm, first, last, commit) {
		f.t.Fatalf("the entries %d to %d are rejected, want them accepted", first, last)
	}
}

// snapshotData is the content of test snapshots. The state machine ignores it.
const snapshotData = "a state"

func (f *testFollower) install(index, term uint64) error {
	f.t.Helper()
	request := &raft.InstallSnapshotRequest{
		RPCHeader: header(), SnapshotVersion: raft.SnapshotVersionMax, Term: 9, LastLogIndex: index, LastLogTerm: term,
		ConfigurationIndex: 1, Size: int64(len(snapshotData)),
		Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
			{ID: "f", Address: f.addr}, {ID: "leader", Address: "leader"},
		}}),
	}
	var resp raft.InstallSnapshotResponse
	err := f.leader.InstallSnapshot("f", f.addr, request, &resp, strings.NewReader(snapshotData))
	if err == nil && !resp.Success {
		err = errors.New("refused")
	}
	return err
}

func (f *testFollower) wantLog(first, last uint64) {
	f.t.Helper()
	if a, b := f.store.Range(); a != first || b != last {
		f.t.Errorf("the log has %d to %d, want %d to %d", a, b, first, last)
	}
}

func (f *testFollower) wantApplied(want ...uint64) {
	f.t.Helper()
	synctest.Wait()
	if got := f.machine.seen(); !slices.Equal(got, want) {
		f.t.Errorf("applied %v, want %v", got, want)
	}
}

// Acknowledged entries survive the installation of an earlier snapshot, and are
// applied once committed.
func TestSnapshotKeepsLaterEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 8, 3)
		f.wantApplied(1, 2, 3)
		if err := f.install(5, 1); err != nil {
			t.Fatal(err)
		}
		f.wantLog(1, 8)
		f.mustSend(1, 1, 9, 9, 9)
		f.wantApplied(1, 2, 3, 6, 7, 8, 9)
	})
}

// grow appends and commits a configuration of three servers at index, in term 1.
func (f *testFollower) grow(index uint64) {
	f.t.Helper()
	grown := raft.Configuration{Servers: []raft.Server{{ID: "f", Address: f.addr}, {ID: "leader", Address: "leader"}, {ID: "new", Address: "new"}}}
	request := &raft.AppendEntriesRequest{
		RPCHeader: header(), Term: 9, PrevLogEntry: index - 1, PrevLogTerm: 1, LeaderCommitIndex: index,
		Entries: []*raft.Log{{Index: index, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(grown)}},
	}
	if err := f.leader.AppendEntries("f", f.addr, request, new(raft.AppendEntriesResponse)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *testFollower) wantMembers(want int) {
	f.t.Helper()
	if got := f.raft.GetConfiguration().Configuration().Servers; len(got) != want {
		f.t.Errorf("the members are %v, want %d", got, want)
	}
}

// The configuration is the last one in the log, also if an earlier snapshot arrives late.
func TestSnapshotKeepsLaterConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 8, 3)
		f.grow(9)
		for _, index := range []uint64{5, 8} {
			if err := f.install(index, 1); err == nil {
				t.Errorf("the snapshot of index %d is installed, want an error", index)
			}
		}
		f.wantLog(1, 9)
		f.wantMembers(3)
	})
}

// If the leader missed the acknowledgement of the entries after a snapshot, it can
// resend them without resending the snapshot.
func TestEntriesAfterSnapshotCanBeResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		if err := f.install(5, 1); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			f.mustSend(2, 1, 6, 8, 5)
		}
		// A snapshot's name is its term, index and millisecond. A real leader waits at least 10 ms before
		// it retries, so the names differ.
		time.Sleep(10 * time.Millisecond)
		if err := f.install(5, 1); err != nil { // as if the first response was lost
			t.Fatal(err)
		}
		f.wantLog(6, 8)
		f.mustSend(2, 1, 6, 9, 9)
		f.wantApplied(6, 7, 8, 9)
		if f.send(2, 3, 6, 9, 9) {
			t.Error("it takes a snapshot of another term for its own")
		}
	})
}

// A log that conflicts with the snapshot is deleted, and Raft must restart.
func TestSnapshotReplacesConflictingLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 8, 3)
		if err := f.install(5, 2); err == nil {
			t.Error("the leader is told that all is well")
		}
		if err := <-f.failed; !errors.Is(err, ErrLogReplaced) {
			t.Errorf("the node is stopped for %v", err)
		}
		f.wantLog(0, 0)
	})
}

// A snapshot does not replace a newer one, whether or not entries follow that.
func TestOlderSnapshotIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		if err := f.install(8, 1); err != nil {
			t.Fatal(err)
		}
		if err := f.install(5, 1); err == nil {
			t.Error("the snapshot is installed beside an empty log, want an error")
		}
		f.mustSend(2, 1, 9, 10, 9)
		if err := f.install(6, 1); err == nil {
			t.Error("the snapshot is installed before the log, want an error")
		}
		f.mustSend(2, 2, 11, 11, 11)
		f.wantLog(9, 11)
		f.wantApplied(9, 10, 11)
	})
}

// A server starts with a log of entries 1 to 8 in term 1, and a snapshot that it has received.
func TestInterruptedInstallationIsCompleted(t *testing.T) {
	for name, c := range map[string]struct {
		snapshot position
		wantLast uint64
	}{"matching log": {position{8, 1}, 8}, "short log": {position{9, 1}, 0}, "conflicting log": {position{5, 2}, 0}} {
		runVirtual(t, name, func(t *testing.T) {
			f, storage, config := newFollower(t)
			for index := range uint64(8) {
				if err := f.store.StoreLog(&raft.Log{Index: index + 1, Term: 1}); err != nil {
					t.Fatal(err)
				}
			}
			_, encoder := raft.NewInmemTransport("")
			sink, err := storage.Snapshots.Create(raft.SnapshotVersionMax, c.snapshot.index, c.snapshot.term, raft.Configuration{}, 1, encoder)
			if err != nil {
				t.Fatal(err)
			}
			if err := sink.Close(); err != nil {
				t.Fatal(err)
			}
			f.start(storage, config)
			f.wantLog(min(1, c.wantLast), c.wantLast)
			if !f.send(2, c.snapshot.term, c.snapshot.index+1, 12, 12) {
				t.Error("the entries after the snapshot are rejected, want them accepted")
			}
		})
	}
}

// unreadableSnapshots stores snapshots, but cannot open them.
type unreadableSnapshots struct{ raft.SnapshotStore }

func (unreadableSnapshots) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return nil, nil, syscall.EMFILE
}

func TestUnreadableSnapshotStopsFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		storage.Snapshots = unreadableSnapshots{storage.Snapshots}
		f.start(storage, config)
		if err := f.install(5, 1); err == nil || len(f.failed) == 0 {
			t.Errorf("got the error %v and %d failures of the server, want one of each", err, len(f.failed))
		}
	})
}

// A local snapshot is discarded if a newer one from the leader is installed first.
func TestOvertakenSnapshotIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		var own []raft.SnapshotSink
		for _, index := range []uint64{4, 6} {
			sink, err := f.snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, f.leader)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(sink, snapshotData); err != nil {
				t.Fatal(err)
			}
			own = append(own, sink)
		}
		if err := f.install(5, 1); err != nil {
			t.Fatal(err)
		}
		if err := own[0].Close(); err == nil {
			t.Error("the older one is kept")
		}
		if err := own[1].Close(); err != nil {
			t.Error(err)
		}
		list, err := f.snaps.List()
		if err != nil {
			t.Fatal(err)
		}
		var kept []uint64
		for _, snapshot := range list {
			kept = append(kept, snapshot.Index)
		}
		if want := []uint64{6, 5}; !slices.Equal(kept, want) {
			t.Errorf("got snapshots of the indexes %v, want %v", kept, want)
		}
	})
}

// A follower commits only the entries that the request proves to match, not the
// rest of its log.
func TestClampCommit(t *testing.T) {
	for _, c := range []struct{ prev, entries, commit, want uint64 }{
		{10, 0, 50, 10}, {10, 5, 50, 15}, {10, 5, 12, 12}, {0, 0, 0, 0},
	} {
		args := &raft.AppendEntriesRequest{PrevLogEntry: c.prev, Entries: make([]*raft.Log, c.entries), LeaderCommitIndex: c.commit}
		if clampCommit(args); args.LeaderCommitIndex != c.want {
			t.Errorf("commit index %d with %d entries after %d was clamped to %d, want %d", c.commit, c.entries, c.prev, args.LeaderCommitIndex, c.want)
		}
	}
}

// Both ways of sending entries clamp the commit index, after they have dropped the entries that do not fit.
func TestSentCommitIndexIsClamped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		leader, transport := c.servers[c.leader()], c.transports[c.leader()]
		to := leader.GetConfiguration().Configuration().Servers[(c.leader()+1)%3]
		request := func() *raft.AppendEntriesRequest { // the follower rejects it, because it lacks entry 100
			entries := []*raft.Log{{Index: 101}, {Index: 102, Data: make([]byte, maxMessageBytes+1)}}
			return &raft.AppendEntriesRequest{RPCHeader: header(), Term: leader.CurrentTerm(), PrevLogEntry: 100, Entries: entries, LeaderCommitIndex: 200}
		}
		pipeline, err := transport.AppendEntriesPipeline(to.ID, to.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer pipeline.Close()
		single, pipelined := request(), request()
		_, err = pipeline.AppendEntries(pipelined, new(raft.AppendEntriesResponse))
		if err := errors.Join(err, transport.AppendEntries(to.ID, to.Address, single, new(raft.AppendEntriesResponse))); err != nil {
			t.Fatal(err)
		}
		if single.LeaderCommitIndex != 101 || pipelined.LeaderCommitIndex != 101 {
			t.Errorf("got the commit index %d, and %d in a pipeline; want 101", single.LeaderCommitIndex, pipelined.LeaderCommitIndex)
		}
	})
}

func TestSnapshotReplacesShortLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 4, 0)
		must(t, f.install(5, 1))
		f.wantLog(0, 0)
		f.mustSend(1, 1, 6, 6, 6)
		f.wantApplied(6)
	})
}

func TestSnapshotReplacesConflictingLastEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 5, 0)
		if err := f.install(5, 2); err == nil || len(f.failed) == 0 {
			t.Errorf("got the error %v and %d failures of the server, want one of each", err, len(f.failed))
		}
		f.wantLog(0, 0)
	})
}

// A configuration in a conflicting log was never committed, so it must not keep the snapshot out.
func TestSnapshotReplacesConflictingConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		f.mustSend(1, 0, 1, 5, 0)
		f.grow(6)
		if err := f.install(5, 2); err == nil {
			t.Error("got no error, want one that restarts the server")
		}
		f.wantLog(0, 0)
	})
}

// Only the installation of a snapshot keeps the entries that Raft deletes.
func TestLeaderReplacesEntriesAfterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		must(t, f.install(5, 1))
		f.mustSend(1, 1, 6, 9, 5)
		f.mustSend(2, 1, 6, 7, 7)
		f.wantLog(6, 7)
		f.wantApplied(6, 7)
		if f.send(2, 1, 10, 10, 10) || f.send(1, 1, 4, 3, 0) {
			t.Error("a request after an entry that the follower lacks is accepted, want a rejection")
		}
	})
}

func TestOlderSnapshotIsRejectedAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		f.start(storage, config)
		must(t, f.install(8, 1))
		f.mustSend(1, 1, 9, 10, 8)
		must(t, f.raft.Shutdown().Error())
		f.start(storage, config)
		if err := f.install(7, 1); err == nil || len(f.failed) > 0 {
			t.Errorf("got the error %v and %d failures of the server, want only an error", err, len(f.failed))
		}
		f.wantLog(9, 10)
	})
}

// fullSnapshots accepts the data of a snapshot, but cannot complete it.
type fullSnapshots struct{ raft.SnapshotStore }

type fullSink struct{ raft.DiscardSnapshotSink }

func (fullSnapshots) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return new(fullSink), nil
}

func (*fullSink) Close() error { return syscall.ENOSPC }

// The leader would count the follower as a copy of entries that it lacks.
func TestUnstoredSnapshotIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		storage.Snapshots = fullSnapshots{storage.Snapshots}
		f.startReceiving(storage, config)
		for attempt := range 2 {
			if f.install(5, 1) == nil {
				t.Errorf("attempt %d: the snapshot is acknowledged, want an error", attempt)
			}
		}
	})
}
