package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A faultyPort is the peer port of a node that keeps sending heartbeats through its faults.
type faultyPort struct {
	peer.Network
	handler peer.Handler
	// ignoresCalls drops all incoming calls, and losesLarge blocks a Raft stream at its first large write.
	ignoresCalls, losesLarge atomic.Bool
	// delaysSnapshots blocks a stream after the request that precedes a snapshot, and sets sendsSnapshot.
	delaysSnapshots, sendsSnapshot atomic.Bool
}

func (p *faultyPort) Serve(h peer.Handler) {
	p.handler = h
	p.Network.Serve(p)
}

func (p *faultyPort) HandlePeer(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
	if p.ignoresCalls.Load() {
		<-ctx.Done()
		return nil, &peer.Error{Code: peer.CodeNotReady, Message: "dropped"}
	}
	return p.handler.HandlePeer(ctx, verb, body)
}

func (p *faultyPort) Raft() raft.StreamLayer { return faultyLayer{p.Network.Raft(), p} }

type faultyLayer struct {
	raft.StreamLayer
	port *faultyPort
}

func (l faultyLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(target, timeout)
	if err != nil {
		return nil, err
	}
	return &faultyStream{Conn: conn, port: l.port}, nil
}

type faultyStream struct {
	net.Conn
	port    *faultyPort
	blocked bool
}

func (s *faultyStream) Write(b []byte) (int, error) {
	if s.port.losesLarge.Load() && len(b) > 1500 {
		s.blocked = true
	}
	if s.blocked {
		return len(b), nil
	}
	if s.port.delaysSnapshots.Load() && strings.Contains(string(b), "SnapshotVersion") {
		s.blocked = true
		s.port.sendsSnapshot.Store(true)
	}
	return s.Conn.Write(b)
}

// A faultyGroup is a cluster whose first node has a faultyPort.
type faultyGroup struct {
	*scalingGroup
	port *faultyPort

	mu      sync.Mutex
	reasons []string // of the first node's resignations
}

// runFaultyGroup calls f once the first node leads.
func runFaultyGroup(t *testing.T, voters, nonVoters int, f func(g *faultyGroup)) {
	runScalingGroup(t, 1, voters, 0, func(scaling *scalingGroup) {
		g := &faultyGroup{scalingGroup: scaling}
		for range nonVoters {
			n := g.add()
			n.config.NonVoter = true
			n.open()
		}
		g.awaitOwnRoles()
		n1 := g.nodes[0]
		n1.close()
		n1.config.SnapshotThreshold, n1.config.TrailingLogs = 8, 8
		n1.config.Observe = func(e cluster.Event) {
			if e.Kind == cluster.EventResignation {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.reasons = append(g.reasons, e.Reason)
			}
		}
		g.port = &faultyPort{Network: g.network.ListenPeer(n1.addr())}
		node, err := cluster.Supervise(n1.config, func() (peer.Network, error) { return g.port, nil }, "")
		if err != nil {
			g.t.Fatal(err)
		}
		n1.node = node
		g.awaitOwnRoles()
		g.transferTo("n1")
		f(g)
	})
}

func (g *faultyGroup) transferTo(id string) {
	eventually(g.t, id+" leads", func(ctx context.Context) error { return g.nodes[0].node.TransferLeadership(ctx, id) })
	g.write()
}

// truncateLog writes until the leader's log starts after index.
func (g *faultyGroup) truncateLog(index uint64) {
	eventually(g.t, "the leader has truncated its log", func(context.Context) error {
		g.write()
		if first := g.nodes[0].node.Stats().FirstLog; first <= index {
			return fmt.Errorf("it starts at %d", first)
		}
		return nil
	})
}

// proposeLarge proposes an entry that does not fit into a small packet.
func (g *faultyGroup) proposeLarge() error {
	var txn tree.Txn
	for range 100 {
		id := requestID(g.random)
		txn.Ops = append(txn.Ops, tree.CreateProvider{UUID: id, Name: id.String()})
	}
	ctx, cancel := context.WithTimeout(g.t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := g.nodes[0].node.Propose(ctx, fsm.Command{RequestID: requestID(g.random), Txn: txn})
	return err
}

// loseLargePackets starts that fault, and proposes an entry that it affects.
func (g *faultyGroup) loseLargePackets() {
	g.port.losesLarge.Store(true)
	if g.proposeLarge() == nil {
		g.t.Fatal("the large entry was committed, want it to be lost")
	}
}

// awaitResignation checks that writes resume soon, after one resignation. Then it ends the faults,
// and checks that all nodes recover.
func (g *faultyGroup) awaitResignation(reason string) {
	g.t.Helper()
	start := time.Now()
	eventually(g.t, "n2 accepts a write", func(context.Context) error {
		name := requestID(g.random).String()
		if !g.nodes[1].createProvider(g.random, name) {
			return fmt.Errorf("its status is %+v", g.nodes[1].node.Status())
		}
		g.written = append(g.written, name)
		return nil
	})
	if got, want := time.Since(start), 15*time.Second; got > want {
		g.t.Errorf("writes resumed after %v, want at most %v", got, want)
	}
	g.checkLeaderStays()
	g.port.ignoresCalls.Store(false)
	g.port.losesLarge.Store(false)
	g.awaitOwnRoles()
	g.write()

	recent := g.nodes[0].node.Status().RecentEvents
	if !slices.ContainsFunc(recent, func(h cluster.RecentEvent) bool { return h.Kind == "resignation" }) {
		g.t.Errorf("got the events %v, want a resignation", recent)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(g.reasons, []string{reason}) {
		g.t.Errorf("got the resignations %q, want only %q", g.reasons, reason)
	}
}

func (g *faultyGroup) checkLeaderStays() {
	g.t.Helper()
	want := g.highestTerm()
	time.Sleep(20 * time.Second)
	if got := g.highestTerm(); got != want {
		g.t.Errorf("got term %d, want it to remain %d", got, want)
	}
}

// highestTerm asks all nodes, because an election and a write can end before a follower has heard of the new term.
func (g *faultyGroup) highestTerm() (term uint64) {
	for _, n := range g.running() {
		term = max(term, n.node.Status().Term)
	}
	return term
}

func TestUnreachableLeaderResigns(t *testing.T) {
	for _, size := range [][2]int{{3, 0}, {3, 3}, {5, 0}} {
		t.Run(fmt.Sprintf("%d voters, %d non-voters", size[0], size[1]), func(t *testing.T) {
			runFaultyGroup(t, size[0], size[1], func(g *faultyGroup) {
				g.port.ignoresCalls.Store(true)
				g.awaitResignation("unreachable")
			})
		})
	}
}

func TestStuckLeaderResigns(t *testing.T) {
	runFaultyGroup(t, 3, 1, func(g *faultyGroup) {
		g.loseLargePackets()
		g.awaitResignation("stuck")
	})
}

// The fault itself keeps the follower from catching up.
func TestStuckLeaderResignsWhileFollowerIsBehind(t *testing.T) {
	runFaultyGroup(t, 3, 0, func(g *faultyGroup) {
		g.nodes[2].close()
		g.write()
		if err := g.proposeLarge(); err != nil {
			g.t.Fatal(err)
		}
		g.loseLargePackets()
		g.nodes[2].open()
		g.awaitResignation("stuck")
	})
}

func TestLeaderStaysIfOnlyNonVotersCouldReplaceIt(t *testing.T) {
	runFaultyGroup(t, 3, 2, func(g *faultyGroup) {
		g.nodes[2].close()
		g.port.ignoresCalls.Store(true)
		g.checkLeaderStays()
	})
}

func TestLeaderStaysIfFollowersAreApart(t *testing.T) {
	runFaultyGroup(t, 3, 1, func(g *faultyGroup) {
		g.network.SetPartitions(g.addresses()[1:3], func(string, string) bool { return true })
		g.port.ignoresCalls.Store(true)
		g.checkLeaderStays()
	})
}

func TestLeaderStaysThroughBriefFaults(t *testing.T) {
	runFaultyGroup(t, 3, 0, func(g *faultyGroup) {
		go func() {
			for range 5 {
				g.port.ignoresCalls.Store(!g.port.ignoresCalls.Load())
				time.Sleep(4 * time.Second)
			}
		}()
		g.checkLeaderStays()
	})
}

func TestResignationDuringSnapshot(t *testing.T) {
	runFaultyGroup(t, 3, 0, func(g *faultyGroup) {
		g.truncateLog(2)
		g.port.delaysSnapshots.Store(true)
		g.add().open()
		eventually(g.t, "the leader sends a snapshot", func(context.Context) error {
			if !g.port.sendsSnapshot.Load() {
				return errors.New("it has sent none")
			}
			return nil
		})
		g.port.ignoresCalls.Store(true)
		g.awaitResignation("unreachable")
	})
}

// The entry that adds a member is stuck in the leader's log. The next leader must add it again.
func TestResignationDuringJoin(t *testing.T) {
	runFaultyGroup(t, 3, 0, func(g *faultyGroup) {
		g.loseLargePackets()
		g.add().open()
		eventually(g.t, "the leader has logged the change", func(context.Context) error {
			if g.nodes[0].node.Stats().NonVoters == 0 {
				return errors.New("it has no non-voter")
			}
			return nil
		})
		g.awaitResignation("stuck")
	})
}

// A removal that waits behind a stuck entry fails, and does not keep the leader in office.
func TestResignationDuringRemoval(t *testing.T) {
	for _, removed := range []string{"n1", "n3"} {
		t.Run(removed, func(t *testing.T) {
			runFaultyGroup(t, 3, 0, func(g *faultyGroup) {
				g.loseLargePackets()
				ctx, cancel := context.WithTimeout(g.t.Context(), time.Second)
				defer cancel()
				result := make(chan error, 1)
				go func() { result <- g.nodes[0].node.RemoveMember(ctx, removed) }()
				g.awaitResignation("stuck")
				if err := <-result; err == nil {
					g.t.Error("the removal succeeded, want an error")
				}
			})
		})
	}
}
