//go:build amd64 || arm64

package crashwalk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// What a node logs before it deletes entries that Raft's compaction has left. A child reports these as operations.
const (
	largeEntriesMessage = "deleting old log entries, because they are large"
	shortDiskMessage    = "deleting old log entries, because the disk is nearly full"
)

// longLogConfig keeps Raft's compaction from deleting anything.
func (s setting) longLogConfig() cluster.Config {
	c := s.config()
	c.TrailingLogs = 1000
	return c
}

// addLargeEntries appends entries that are much larger than the state, and add no provider to it.
func addLargeEntries(t *testing.T, n *cluster.Node, count int) {
	var txn tree.Txn
	for range 100 {
		id := tree.UUID(uuid.New())
		txn.Ops = append(txn.Ops, tree.CreateProvider{UUID: id, Name: padding}, tree.RemoveProvider{Provider: tree.ByUUID(id)})
	}
	for range count {
		res, err := n.Propose(t.Context(), fsm.Command{RequestID: tree.UUID(uuid.Must(uuid.NewV7())), Txn: txn})
		must(t, err)
		if res.Refused != nil {
			t.Fatal(res.Refused)
		}
	}
}

// prepareShortDisk creates a single server with entries before, between and after its two snapshots.
func prepareShortDisk(t *testing.T, s *setting) {
	n := startNode(t, s.longLogConfig(), s.Addr)
	for range 2 {
		addLargeEntries(t, n, 2)
		s.addProviders(t, n, 1)
		must(t, n.Snapshot())
	}
	addLargeEntries(t, n, 1)
	s.addProviders(t, n, 1)
	must(t, closeNode(n))
}

// prepareLargeEntries creates a single server whose log begins at its older snapshot. So it can delete
// nothing until it takes another one.
func prepareLargeEntries(t *testing.T, s *setting) {
	n := startNode(t, s.config(), s.Addr)
	s.addProviders(t, n, 1)
	must(t, n.Snapshot())
	must(t, closeNode(n))
	n = startNode(t, s.longLogConfig(), s.Addr)
	addLargeEntries(t, n, 2)
	must(t, n.Snapshot())
	s.addProviders(t, n, 1)
	addLargeEntries(t, n, 4)
	must(t, closeNode(n))
}

// deletionReporter is a sink for a node's log. It ends the prelude when a deletion begins.
type deletionReporter struct{ hasBegun atomic.Bool }

func (d *deletionReporter) Accept(_ string, _ hclog.Level, message string, _ ...any) {
	if message == largeEntriesMessage || message == shortDiskMessage {
		report(prelude, nil)
		report(message, nil)
		d.hasBegun.Store(true)
	}
}

func (d *deletionReporter) open(c cluster.Config, addr string) (*cluster.Node, error) {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	logger.RegisterSink(d)
	c.Logger = logger
	return openNode(c, addr)
}

// await waits until the node has moved the start of its log away from first.
func (d *deletionReporter) await(n *cluster.Node, first uint64) error {
	return await(n, "a deletion of entries", func() bool { return d.hasBegun.Load() && n.Stats().FirstLog > first })
}

// await waits until condition holds, or the node fails.
func await(n *cluster.Node, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for !condition() && n.Failure() == nil {
		if ctx.Err() != nil {
			return fmt.Errorf("waited in vain for %s", what)
		}
		time.Sleep(pollInterval)
	}
	return n.Failure()
}

func playLargeEntries(s setting) {
	var deletion deletionReporter
	envErr := os.Setenv("TREENODE_TEST_TRAILING_BYTES", "1") // twice the state remains
	n, err := deletion.open(s.longLogConfig(), s.Addr)
	if !report("start", errors.Join(envErr, err)) {
		return
	}
	first := n.Stats().FirstLog
	if report("snapshot", n.Snapshot()) {
		report("deletion", deletion.await(n, first))
	}
	playWrites(n, 1)
}

func playShortDisk(s setting) {
	var deletion deletionReporter
	var isShort atomic.Bool
	c := s.longLogConfig()
	c.Space = func(string) (cluster.Space, error) {
		if isShort.Load() && !deletion.hasBegun.Load() {
			return cluster.Space{Total: 1 << 30}, nil
		}
		return cluster.Space{Total: 1 << 30, Free: 1 << 30}, nil
	}
	n, err := deletion.open(c, s.Addr)
	if !report("start", err) {
		return
	}
	first := n.Stats().FirstLog
	isShort.Store(true)
	if report("deletion", deletion.await(n, first)) {
		report("space", await(n, "free space", func() bool { return !n.Stats().Disk.IsLow }))
	}
	playWrites(n, 1)
}

// verifyTrimmed also checks that the older snapshot and the log have every acknowledged write.
func verifyTrimmed(r *run) {
	t := r.t
	verifyNode(r)
	d, err := offline.OpenDirectory(r.dir(), nil)
	must(t, err)
	found := d.Report()
	must(t, d.Close())
	if len(found.Snapshots) < 2 {
		t.Fatalf("got the snapshots %+v, want two", found.Snapshots)
	}
	older, newest := found.Snapshots[len(found.Snapshots)-2], found.Snapshots[len(found.Snapshots)-1]
	if found.First > older.Index {
		t.Fatalf("the log begins at %d, want it to reach back to the older snapshot at %d", found.First, older.Index)
	}
	must(t, os.RemoveAll(filepath.Join(r.dir(), datadir.SnapshotDir, newest.ID)))
	wantOnDisk(t, r.config(), r.acknowledged())
}
