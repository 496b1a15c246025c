package raftfix

import (
	"errors"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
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

// testFollower is a Raft follower for which the test acts as the leader.
type testFollower struct {
	t       *testing.T
	machine recorder
	store   *logstore.Store
	snaps   raft.SnapshotStore // the wrapped store that Raft uses
	addr    raft.ServerAddress
	leader  *raft.InmemTransport
	failed  chan error
}

func startFollower(t *testing.T) *testFollower {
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
	_, f.leader = raft.NewInmemTransportWithTimeout("leader", time.Minute)
	addr, own := raft.NewInmemTransportWithTimeout("follower", time.Minute)
	f.addr = addr
	f.leader.Connect(addr, own)
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "f", hclog.NewNullLogger()
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = time.Hour, time.Hour, time.Hour
	logs := &store{LogStore: f.store, stable: f.store, failed: fail, mayVote: func() bool { return true }}
	f.snaps = snapshotStore{snaps, logs}
	r, err := start(config, &f.machine, logs, snaps, own)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	return f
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
	for range 1000 {
		if slices.Equal(f.machine.seen(), want) {
			return
		}
		time.Sleep(time.Millisecond)
	}
	f.t.Errorf("applied %v, want %v", f.machine.seen(), want)
}

// Acknowledged entries survive the installation of an earlier snapshot, and are
// applied once committed.
func TestSnapshotKeepsLaterEntries(t *testing.T) {
	f := startFollower(t)
	if !f.send(1, 0, 1, 8, 3) {
		t.Fatal("refused")
	}
	f.wantApplied(1, 2, 3)
	if err := f.install(5, 1); err != nil {
		t.Fatal(err)
	}
	f.wantLog(1, 8)
	if !f.send(1, 1, 9, 9, 9) {
		t.Fatal("refused")
	}
	f.wantApplied(1, 2, 3, 6, 7, 8, 9)
}

// If the leader missed the acknowledgement of the entries after a snapshot, it can
// resend them without resending the snapshot.
func TestEntriesAfterSnapshotCanBeResent(t *testing.T) {
	f := startFollower(t)
	if err := f.install(5, 1); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if !f.send(2, 1, 6, 8, 5) {
			t.Fatal("refused")
		}
	}
	// A snapshot's name is its term, index and millisecond. A real leader waits at least 10 ms before
	// it retries, so the names differ.
	for last := time.Now().UnixMilli(); time.Now().UnixMilli() == last; {
		runtime.Gosched()
	}
	if err := f.install(5, 1); err != nil { // as if the first response was lost
		t.Fatal(err)
	}
	f.wantLog(6, 8)
	if !f.send(2, 1, 6, 9, 9) {
		t.Fatal("refused")
	}
	f.wantApplied(6, 7, 8, 9)
	if f.send(2, 3, 6, 9, 9) {
		t.Error("it takes a snapshot of another term for its own")
	}
}

// A log that conflicts with the snapshot is deleted, and Raft must restart.
func TestSnapshotReplacesConflictingLog(t *testing.T) {
	f := startFollower(t)
	if !f.send(1, 0, 1, 8, 3) {
		t.Fatal("refused")
	}
	if err := f.install(5, 2); err == nil {
		t.Error("the leader is told that all is well")
	}
	if err := <-f.failed; !errors.Is(err, ErrLogReplaced) {
		t.Errorf("the node is stopped for %v", err)
	}
	f.wantLog(0, 0)
}

// A snapshot that would leave a gap before the log is rejected.
func TestSnapshotBeforeLogIsRejected(t *testing.T) {
	f := startFollower(t)
	if err := f.install(8, 1); err != nil {
		t.Fatal(err)
	}
	if !f.send(2, 1, 9, 10, 9) {
		t.Fatal("refused")
	}
	if err := f.install(5, 1); err == nil {
		t.Error("it is installed")
	}
	if !f.send(2, 2, 11, 11, 11) {
		t.Fatal("refused")
	}
	f.wantLog(9, 11)
	f.wantApplied(9, 10, 11)
}

// A local snapshot is discarded if a newer one from the leader is installed first.
func TestOvertakenSnapshotIsDropped(t *testing.T) {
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
	if err != nil || len(list) != 2 || list[0].Index != 6 || list[1].Index != 5 {
		t.Errorf("kept are %v, %v", list, err)
	}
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
