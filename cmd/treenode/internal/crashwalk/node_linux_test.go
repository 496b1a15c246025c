//go:build amd64 || arm64

package crashwalk

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/raftnet"
)

// waitTimeout limits every wait for a condition.
const waitTimeout = 30 * time.Second

const pollInterval = 2 * time.Millisecond

// setting is what a child needs to know to play a sequence.
type setting struct {
	Sequence  string
	Engine    logstore.Engine
	Encrypted bool
	// Root is the directory in which calls are steps.
	Root                       string
	Addr, LeaderAddr, Endpoint string
	// Providers are the names that were acknowledged before the child started.
	Providers []string
}

func (s setting) dir() string { return filepath.Join(s.Root, "node") }

func (s setting) config() cluster.Config {
	const election = 5 * time.Millisecond // there is only one voter
	c := cluster.Config{
		NodeID: "node", DataDir: s.dir(), RaftLog: s.Engine, TrailingLogs: 1, CheckpointInterval: -1, DiskReserve: 1,
		Timing: cluster.Timing{
			Heartbeat: election, Election: election, Lease: election, Commit: election,
			Stall: waitTimeout, Request: waitTimeout, Close: waitTimeout,
		},
	}
	if s.Encrypted {
		keys, err := atrest.Parse([]byte("key:" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", atrest.KeyLen)))))
		if err != nil {
			panic(err)
		}
		c.Keys = atrest.NewRing(keys)
	}
	return c
}

func (s setting) leaderConfig() cluster.Config {
	c := s.config()
	c.NodeID, c.DataDir = "leader", filepath.Join(s.Root, "leader")
	c.Timing.Heartbeat = 30 * time.Millisecond // ten are sent in this time
	c.Timing.Election = c.Timing.Heartbeat
	return c
}

func (s setting) followerConfig() cluster.Config {
	c := s.config()
	c.NonVoter, c.Join = true, []string{s.LeaderAddr}
	c.Timing.Heartbeat, c.Timing.Election = time.Second, time.Second
	return c
}

// openNode opens a node, and waits until it has caught up.
func openNode(c cluster.Config, addr string) (*cluster.Node, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	network, err := raftnet.Listen(raftnet.Config{Listen: addr})
	for errors.Is(err, syscall.EADDRINUSE) && ctx.Err() == nil { // between fork and exec, any child holds our ports
		time.Sleep(pollInterval)
		network, err = raftnet.Listen(raftnet.Config{Listen: addr})
	}
	if err != nil {
		return nil, err
	}
	c.Network = network
	n, err := cluster.Open(c)
	if err != nil {
		return nil, err
	}
	for {
		_, err := n.Read(ctx, cluster.Linearizable, 0)
		if err == nil {
			return n, nil
		}
		if n.Failure() != nil || ctx.Err() != nil {
			return nil, errors.Join(err, closeNode(n))
		}
		time.Sleep(pollInterval)
	}
}

func startNode(t *testing.T, c cluster.Config, addr string) *cluster.Node {
	t.Helper()
	n, err := openNode(c, addr)
	if err != nil {
		t.Fatalf("got %v, want %s to start", err, c.NodeID)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func closeNode(n *cluster.Node) error { return errors.Join(n.Close(), n.Failure()) }

// padding lengthens the names of providers, so that four of them fill a segment.
var padding = strings.Repeat(".", 170)

func addProvider(n *cluster.Node, name string) error {
	op := tree.CreateProvider{UUID: tree.UUID(uuid.New()), Name: name + padding}
	res, err := n.Propose(context.Background(), fsm.Command{RequestID: tree.UUID(uuid.Must(uuid.NewV7())), Txn: tree.Txn{Ops: []tree.Op{op}}})
	if err != nil {
		return errors.Join(err, n.Failure())
	}
	if res.Refused != nil {
		return res.Refused
	}
	_, err = n.Read(context.Background(), cluster.Session, res.Index) // a follower must store it too
	return errors.Join(err, n.Failure())
}

func (s *setting) addProviders(t *testing.T, n *cluster.Node, count int) {
	for range count {
		name := fmt.Sprint("old ", len(s.Providers))
		must(t, addProvider(n, name))
		s.Providers = append(s.Providers, name)
	}
}

// writePrefix begins the name of an operation that creates a provider of the same name.
const writePrefix = "write "

// playWrites creates providers, and closes the node.
func playWrites(n *cluster.Node, count int) {
	for i := range count {
		name := fmt.Sprint(writePrefix, i)
		if !report(name, addProvider(n, name)) {
			break
		}
	}
	report("close", closeNode(n))
}

func playStart(c cluster.Config, addr string, writes int) {
	report(prelude, nil)
	if n, err := openNode(c, addr); report("start", err) {
		playWrites(n, writes)
	}
}

func playFirstStart(s setting) { playStart(s.config(), s.Addr, 1) }

func playSegment(s setting) { playStart(s.config(), s.Addr, 4) }

func playFollower(s setting) { playStart(s.followerConfig(), s.Addr, 1) }

func playSnapshot(s setting) {
	n, err := openNode(s.config(), s.Addr)
	if report(prelude, err) {
		report("snapshot", n.Snapshot())
		playWrites(n, 1)
	}
}

// prepareNode creates a single server whose next snapshot removes an old one, and a segment.
func prepareNode(t *testing.T, s *setting) {
	n := startNode(t, s.config(), s.Addr)
	for range 2 {
		s.addProviders(t, n, 1)
		must(t, n.Snapshot())
	}
	s.addProviders(t, n, 5)
	must(t, closeNode(n))
}

// prepareFollower creates a follower that has stopped, and returns its leader.
func prepareFollower(t *testing.T, s *setting) *cluster.Node {
	leader := startNode(t, s.leaderConfig(), s.LeaderAddr)
	follower := startNode(t, s.followerConfig(), s.Addr)
	s.addProviders(t, follower, 2)
	must(t, closeNode(follower))
	id, err := datadir.ReadAny(s.dir())
	must(t, err)
	id.Joining = false // the node records this in the background
	must(t, id.Save(s.dir()))
	return leader
}

// prepareLag creates a follower that needs entries that its leader has compacted. The snapshot is
// larger than Raft's buffer, so that writing it can fail before it is closed.
func prepareLag(t *testing.T, s *setting) {
	leader := prepareFollower(t, s)
	s.addProviders(t, leader, 20)
	must(t, leader.Snapshot())
	must(t, closeNode(leader))
}

// prepareConflict creates a follower with entries that the leader's next term replaces.
func prepareConflict(t *testing.T, s *setting) {
	must(t, closeNode(prepareFollower(t, s)))
	path, engine, err := datadir.LogAt(s.dir(), s.Engine)
	must(t, err)
	log, err := logstore.Open(path, logstore.Options{Engine: engine})
	must(t, err)
	_, last := log.Range()
	var entry raft.Log
	must(t, log.GetLog(last, &entry))
	must(t, log.StoreLog(&raft.Log{Index: last + 1, Term: entry.Term, Type: raft.LogNoop}))
	must(t, log.Close())
}

// acknowledged returns the providers that must exist after the run.
func (r *run) acknowledged() []string {
	names := slices.Clone(r.Providers)
	for _, res := range r.results {
		if strings.HasPrefix(res.Operation, writePrefix) && res.Error == "" {
			names = append(names, res.Operation)
		}
	}
	return names
}

func wantProviders(t *testing.T, v *fsm.View, want []string) {
	t.Helper()
	var got []string
	for p := range v.Tree.Providers(0) {
		got = append(got, strings.TrimSuffix(p.Name(), padding))
	}
	for _, name := range want {
		if !slices.Contains(got, name) {
			t.Fatalf("got the providers %q, want %q", got, want)
		}
	}
}

// wantOnDisk checks a stopped node's directory as "treenode inspect" does.
func wantOnDisk(t *testing.T, c cluster.Config, providers []string) {
	d, err := offline.OpenDirectory(c.DataDir, c.Keys.Keys())
	must(t, err)
	defer d.Close()
	if found := d.Report(); len(found.Damage)+len(found.Contradictions) > 0 {
		t.Fatalf("inspect found %q and %q, want nothing", found.Damage, found.Contradictions)
	}
	v, err := d.Last()
	must(t, err)
	wantProviders(t, v, providers)
}

// wantServing checks that the node starts, accepts a write, and has the acknowledged ones.
func (r *run) wantServing(c cluster.Config) {
	n := startNode(r.t, c, r.Addr)
	must(r.t, addProvider(n, "new"))
	want := append(r.acknowledged(), "new")
	v, err := n.Read(r.t.Context(), cluster.Stale, 0)
	must(r.t, err)
	wantProviders(r.t, v, want)
	must(r.t, closeNode(n))
	wantOnDisk(r.t, r.config(), want)
}

func verifyNode(r *run) { r.wantServing(r.config()) }

func verifyFollower(r *run) {
	if r.succeeded("start") { // look before the leader can replace what is lost
		wantOnDisk(r.t, r.config(), r.acknowledged())
	}
	r.wantServing(r.followerConfig())
}
