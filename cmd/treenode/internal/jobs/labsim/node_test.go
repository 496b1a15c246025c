package labsim

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
	"github.com/treenode/treenode/fsm"
)

const (
	maxNodes     = 3
	foundingFile = "founding.json"
	// recoveryTime limits the wait for a cluster that has no fault.
	recoveryTime = 90 * time.Second
)

// timing is slower than the default, because Raft's idle traffic is most of a history's cost.
var timing = cluster.Timing{Heartbeat: time.Second, Election: time.Second, Lease: time.Second, Commit: 500 * time.Millisecond}

// node is a machine that can run a server.
type node struct {
	lab    *lab
	name   string
	member bool
	server *server.Server // nil while it is stopped
	skew   atomic.Int64   // how far its wall clock is ahead
	// started is when its server last started.
	started time.Time
}

func (n *node) apiAddr() string  { return n.name + ":8778" }
func (n *node) peerAddr() string { return n.name + ":8779" }
func (n *node) dataDir() string  { return filepath.Join(n.lab.dir, n.name) }

func (l *lab) members() []*node { return filter(l.nodes, func(n *node) bool { return n.member }) }

// running returns the node of the server, or nil while there is none.
func (n *node) running() *cluster.Node {
	if n.server == nil {
		return nil
	}
	return n.server.Node()
}

func (n *node) reachable() bool { return n.server != nil && n.lab.cuts[n.name] == 0 }

// cutNode cuts a node off, and returns the function that ends this.
func (l *lab) cutNode(n *node) (heal func()) {
	l.lastNodeCut = time.Now()
	end, reconnect := l.unreachable.begin(), l.cut(n.name)
	return func() {
		reconnect()
		end()
	}
}

// startServer starts the server. expect is the size of a new cluster, or 0.
func (n *node) startServer(expect int) {
	l := n.lab
	var join []string
	for _, other := range l.members() {
		join = append(join, other.peerAddr())
	}
	if len(join) == 1 {
		join = nil
	}
	logger := hclog.NewNullLogger()
	if *nodeLogs {
		logger = hclog.New(&hclog.LoggerOptions{Name: n.name, TimeFn: func() time.Time { return time.Time{}.Add(time.Since(l.start)) }, TimeFormat: "04:05.000"})
	}
	// After an outage the cluster takes its time from the clocks, and its leader may be too brief for findLeader.
	if l.mostClocksWereWrong && l.leadership.node == nil {
		l.leadership.jumpedAt = time.Now()
	}
	n.started = time.Now()
	epoch := l.epoch
	config := server.Config{
		NodeID: n.name, DataDir: n.dataDir(), AuditDir: n.dataDir() + "-audit", Listen: n.apiAddr(), PeerListen: n.peerAddr(),
		BootstrapExpect: expect, Join: join, Insecure: true, Authenticated: true, Logger: logger, Version: "simulated",
		StoredUsers:    &server.StoredUsers{FoundingFile: filepath.Join(l.dir, foundingFile)},
		RequestTimeout: cluster.DefaultTiming().Request, DiskReserve: 1, SnapshotThreshold: 32, FairQueue: l.fair,
		CheckpointInterval: -1, // a checkpoint holds a mutex across calls
		Simulated: &server.Simulated{ListenAPI: l.network.Listen, ListenPeer: l.network.ListenPeer, Adjust: func(c *cluster.Config) {
			c.Timing = timing
			c.EntryHook = func(e feed.Entry, v *fsm.View) { l.locked(func() { l.record(n, epoch, e, v) }) }
			c.Clock = func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) }
			c.LookUpHost = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
		}},
	}
	var s *server.Server
	var err error
	l.unlocked(func() { s, err = server.Start(config) })
	if n.server = s; err != nil {
		l.fail(durable, "%s does not start: %v", n.name, err)
	}
}

// stopNodes stops servers. After a power cut they have no time to hand over or to respond.
func (l *lab) stopNodes(nodes []*node, powerCut bool) {
	patience := 5 * time.Second
	if powerCut {
		patience = 0
		for _, n := range nodes {
			defer l.cutNode(n)()
		}
	}
	for _, n := range nodes {
		s := n.server
		if n.server = nil; s == nil {
			continue
		}
		select {
		case <-s.Failed():
			if n.member {
				l.fail(durable, "%s has failed: %v", n.name, s.Err())
			}
		default:
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		var err error
		l.unlocked(func() { err = s.Shutdown(ctx) })
		cancel()
		l.logf("%s has stopped: %v", n.name, err)
	}
}

// exclusively runs f while no other event stops or replaces nodes.
func (l *lab) exclusively(f func()) {
	l.unlocked(func() { l.maintenance <- struct{}{} })
	defer func() { <-l.maintenance }()
	if l.ctx.Err() == nil {
		f()
	}
}

// maintain runs f as the only change to the nodes, and waits until the cluster has recovered from it.
// So a majority of the directories is always intact.
func (l *lab) maintain(f func()) {
	l.exclusively(func() {
		defer l.faults.begin()()
		f()
		l.awaitHealthy()
	})
}

// awaitHealthy waits until each member's present server is a voter, and is up to date.
func (l *lab) awaitHealthy() {
	healthy := func(n *node) error {
		return l.command(l.admin, func(ctx context.Context, c *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			if _, err := c.ResourceClasses(ctx); err != nil {
				return err
			}
			status, err := c.Members(ctx)
			for _, m := range status.Members {
				if m.ID == n.name && m.Healthy && m.Role == "voter" {
					return nil
				}
			}
			return fmt.Errorf("it is no healthy voter: %+v, %w", status, err)
		}, n)
	}
	start := time.Now()
	for _, n := range l.members() {
		for err := healthy(n); err != nil && l.sleep(500*time.Millisecond); err = healthy(n) {
			if l.faults.active > 1 {
				start = time.Now()
			} else if time.Since(start) > recoveryTime {
				l.fail(durable, "%s has not recovered after %v: %v", n.name, recoveryTime, err)
			}
		}
	}
}

// leader returns the node that leads, or else the first.
func (l *lab) leader() *node {
	if n := l.leadership.node; n != nil && n.member {
		return n
	}
	return l.members()[0]
}

// restore follows docs/operating/backup.md, with a backup from the given epoch. It calls rolledBack before the new cluster starts.
func (l *lab) restore(backup []byte, epoch int, downtime time.Duration, rolledBack func()) {
	members := l.members()
	l.stopNodes(members, false)
	l.sleep(downtime)
	for _, n := range members {
		must(os.RemoveAll(n.dataDir()))
	}
	content, view, err := archive.Read(bytes.NewReader(backup))
	if first := members[0]; err == nil {
		_, err = offline.Restore(offline.Restoration{
			DataDir: first.dataDir(), NodeID: first.name, Advertise: first.peerAddr(),
			View: view, Term: content.Term, Raise: offline.DefaultRaise(view, content.Time, time.Now()),
		})
	}
	if err != nil {
		l.fail(durable, "the backup cannot be restored: %v", err)
		return
	}
	l.restoredAt = time.Now()
	l.epoch++
	l.rollBack(position{epoch, view.Index})
	rolledBack()
	for _, n := range members {
		n.startServer(0)
	}
}

func nodeNames(nodes []*node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.name)
	}
	return strings.Join(names, ", ")
}
