package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/simnet"
)

// A testServer is a replica with a real directory, on a simulated network. It needs virtual time.
type testServer struct {
	*Replica
	t            *testing.T
	network      *simnet.Network
	options      Config // for the next start
	seated       chan struct{}
	terms        chan context.Context // those passed to Hooks.Lead
	shutDown     func()
	otherWriters func() // passed to Close

	flush       atomic.Int64 // how long each write of entries takes
	diskFails   atomic.Bool
	shortOfDisk atomic.Bool
	lastHooked  atomic.Uint64 // the last index passed to Hooks.Applied
	restores    atomic.Int64  // calls of Hooks.Restored
}

// testDisk delays or fails a server's writes of entries.
type testDisk struct {
	logstore.Inner
	server *testServer
}

func (d testDisk) StoreLogs(logs []*raft.Log) error {
	time.Sleep(time.Duration(d.server.flush.Load()))
	if d.server.diskFails.Load() {
		return syscall.EIO
	}
	return d.Inner.StoreLogs(logs)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, call string, err error, want errs.Code) {
	t.Helper()
	if err == nil || errs.CodeIn(err) != want {
		t.Errorf("%s: got error %v, want the code %s", call, err, want)
	}
}

// startServer starts a server that is cleared to vote, but is no member. Its name is also its address.
func startServer(t *testing.T, network *simnet.Network, name string) *testServer {
	t.Helper()
	t.Setenv("TREENODE_TEST_SEGMENT_BYTES", "65536") // each Open reads a whole segment
	s := &testServer{t: t, network: network, seated: make(chan struct{}), terms: make(chan context.Context, 16)}
	s.options = Config{
		NodeID: name, DataDir: t.TempDir(), Logger: hclog.NewNullLogger(), Timing: DefaultTiming(), SnapshotThreshold: SnapshotThreshold,
		WrapLog: func(inner logstore.Inner) logstore.Inner { return testDisk{inner, s} },
	}
	s.otherWriters = func() {}
	close(s.seated)
	must(t, s.start())
	return s
}

func (s *testServer) start() error {
	identity, err := datadir.Open(s.options.DataDir, s.options.NodeID)
	must(s.t, err)
	s.options.Network = s.network.ListenPeer(s.options.NodeID)
	s.options.Network.SetClusterID("test")
	r := New(s.options, datadir.NewOwner(s.options.DataDir, identity))
	s.Replica = r
	s.shutDown = sync.OnceFunc(func() {
		r.Stop(ErrClosed)
		if err := r.Close(s.otherWriters); err != nil {
			s.t.Errorf("Close() = %v, want nil", err)
		}
	})
	s.t.Cleanup(s.shutDown)
	if _, err := r.Open(); err != nil {
		return err
	}
	defer synctest.Wait() // for the first scrub, which takes the same mutex as a delayed write
	return r.Start(Hooks{
		Applied:     func(index uint64, _ []byte) { s.lastHooked.Store(index) },
		Restored:    func() { s.restores.Add(1) },
		Lead:        func(ctx context.Context) { s.terms <- ctx },
		Cleared:     s.seated,
		ShortOfDisk: s.shortOfDisk.Load,
	})
}

// restart returns before the server has a leader, and so before it applies its log.
func (s *testServer) restart() {
	s.t.Helper()
	s.shutDown()
	must(s.t, s.start())
}

// withLeader runs test in virtual time, with the leader "a" of a new one-server cluster.
func withLeader(t *testing.T, test func(t *testing.T, leader *testServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the bubble must outlast all requests
		s := startServer(t, simnet.New(1), "a")
		must(t, s.Bootstrap([]raft.Server{s.self()}))
		s.terms <- s.awaitTerm()
		test(t, s)
	})
}

// awaitTerm waits until the server has won an election, and returns the term's context.
func (s *testServer) awaitTerm() context.Context {
	s.t.Helper()
	select {
	case ctx := <-s.terms:
		synctest.Wait()
		return ctx
	case <-time.After(time.Minute):
		s.t.Fatalf("server %s is a %s, want it elected", s.id, s.State())
		return nil
	}
}

func (s *testServer) self() raft.Server {
	return raft.Server{ID: raft.ServerID(s.id), Address: raft.ServerAddress(s.options.NodeID)}
}

// addNonvoter starts a server, adds it to the cluster, and lets it catch up.
func (s *testServer) addNonvoter(name string) *testServer {
	s.t.Helper()
	added := startServer(s.t, s.network, name)
	must(s.t, s.AddNonvoter(added.id, name))
	added.awaitIndex(s.LastIndex())
	return added
}

func (s *testServer) addVoter(name string) *testServer {
	s.t.Helper()
	added := s.addNonvoter(name)
	must(s.t, s.AddVoter(added.self()))
	added.awaitIndex(s.LastIndex())
	return added
}

func (s *testServer) awaitIndex(index uint64) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	_, err := s.CaughtUp(ctx, index)
	must(s.t, err)
	synctest.Wait()
}

func (s *testServer) isolate() {
	name := s.options.NodeID
	s.network.SetPartitions([]string{"a", "b", "c"}, func(from, to string) bool { return from == name || to == name })
}

// commit commits an entry, and returns its index.
func (s *testServer) commit(entry []byte) uint64 {
	s.t.Helper()
	applied, err := s.Append(entry)()
	must(s.t, err)
	return applied.Index
}

// write commits an entry without commands, and returns its index.
func (s *testServer) write() uint64 {
	s.t.Helper()
	return s.commit(fsm.EncodeBatch(entryTime, nil))
}

// entryTime is the time in the request ID of addUser.
const entryTime = 1e15

// addUser commits a change of the state, and returns its index.
func (s *testServer) addUser() uint64 {
	s.t.Helper()
	s.commit(fsm.EncodeLevel(entryTime, fsm.Level, [16]byte{}))
	user := tree.AddUser{Name: "ann", Roles: []string{"admin"}, Token: "default", Hash: tree.TokenHash{1}}
	command, err := fsm.Command{RequestID: tree.UUID{0, 0xe8, 0xd4, 0xa5, 0x10, 0, 0x70}, Txn: tree.Txn{Ops: []tree.Op{user}}}.Encode()
	must(s.t, err)
	return s.commit(fsm.EncodeBatch(entryTime, [][]byte{command}))
}
