package membership

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/testing/simnet"
)

func (w *fakeCluster) Bootstrap(servers []raft.Server) error {
	w.servers = servers
	return nil
}

// newFounder returns n1, the first of three new nodes that expect each other.
func newFounder(t *testing.T, id datadir.Identity) (*fakeCluster, *Membership) {
	t.Helper()
	w, m := newLeader(t)
	for addr := range w.nodes {
		w.change(addr, func(h *peer.Hello) { h.Expect = 3 })
	}
	id.Format, id.Instance = datadir.FormatPlain, "a"
	m.DataDir = t.TempDir()
	m.Owner = datadir.NewOwner(m.DataDir, id)
	m.Network = simnet.New(1).ListenPeer("n1:1")
	m.Hello = func() peer.Hello { return w.nodes["n1:1"] }
	m.Join = append(m.Join, "n4:1")
	return w, m
}

// In each of these situations but the first, a bootstrap could create a second cluster.
func TestBootstrapNeedsExactlyTheExpectedNodes(t *testing.T) {
	t.Parallel()
	third := func(edit func(*peer.Hello)) func(*fakeCluster) {
		return func(w *fakeCluster) { w.change("n3:1", edit) }
	}
	for _, c := range []struct {
		name   string
		own    datadir.Identity
		change func(*fakeCluster)
		want   int // members
	}{
		{name: "all are new", want: 3},
		{name: "too few", change: func(w *fakeCluster) { delete(w.nodes, "n3:1") }},
		{name: "too many", change: func(w *fakeCluster) { w.nodes["n4:1"] = peer.Hello{NodeID: "n4", RaftID: "n4@a", Expect: 3} }},
		{name: "another expected size", change: third(func(h *peer.Hello) { h.Expect = 5 })},
		{name: "a duplicate ID", change: third(func(h *peer.Hello) { h.NodeID, h.RaftID = "n2", "n2@b" })},
		{name: "a lower ID", change: third(func(h *peer.Hello) { h.NodeID, h.RaftID = "n0", "n0@a" })},
		{name: "a cluster exists", change: third(func(h *peer.Hello) { h.Member, h.ClusterID = true, "c" })},
		{name: "a cluster may dissolve", change: third(func(h *peer.Hello) { h.Member, h.Leaving = true, true })},
		{name: "a pledge is refused", change: func(w *fakeCluster) { w.askErr = errors.New("refused") }},
		{name: "this node is joining", own: datadir.Identity{Joining: true}},
		{name: "this node has pledged", own: datadir.Identity{ClusterID: "c", PledgedTo: "n3:1"}, change: third(func(h *peer.Hello) { h.ClusterID = "c" })},
		{name: "a peer has pledged elsewhere", own: datadir.Identity{ClusterID: "c"}, change: third(func(h *peer.Hello) { h.ClusterID = "other" })},
	} {
		w, m := newFounder(t, c.own)
		if c.change != nil {
			c.change(w)
		}
		if state := m.formOnce(); len(w.servers) != c.want {
			t.Errorf("%s: got %d members (%s), want %d", c.name, len(w.servers), state, c.want)
		}
	}
}

// A pledge is durable, and binds a node while the bootstrapping node responds. A member is bound for ever.
func TestOnePledgeAtATime(t *testing.T) {
	t.Parallel()
	w, m := newFounder(t, datadir.Identity{})
	pledge := func(clusterID, from, want string) {
		t.Helper()
		err := m.handlePledge(pledgeRequest{ClusterID: clusterID, From: from})
		if granted := clusterID == want; (err == nil) != granted {
			t.Errorf("a pledge to the %s cluster: got %v, want it granted: %t", clusterID, err, granted)
		}
		if id, err := datadir.ReadAny(m.DataDir); err != nil || id.ClusterID != want {
			t.Errorf("the directory belongs to the cluster %q, %v; want %q", id.ClusterID, err, want)
		}
	}
	w.change("n2:1", func(h *peer.Hello) { h.ClusterID = "first" })
	pledge("first", "n2:1", "first")
	pledge("second", "n3:1", "first")
	delete(w.nodes, "n2:1")
	pledge("second", "n3:1", "second")
	w.servers = []raft.Server{{ID: "n1@a"}}
	pledge("third", "n3:1", "second")
}

func TestNodeKeepsToItsCluster(t *testing.T) {
	t.Parallel()
	foreign := []peer.Hello{{Member: true, ClusterID: "other"}}
	for _, c := range []struct{ joining, allResponded, want bool }{{true, true, true}, {true, false, false}, {false, true, false}} {
		_, m := newFounder(t, datadir.Identity{ClusterID: "own", Joining: c.joining})
		if _, got := m.memberToJoin(foreign, c.allResponded); got != c.want {
			t.Errorf("%+v: it joins another cluster: %t, want %t", c, got, c.want)
		}
	}
}

// A joining server may receive the log that was meant for its predecessor. That does not make it a member.
func TestJoinEndsWithOwnEntry(t *testing.T) {
	t.Parallel()
	w, m := newFounder(t, datadir.Identity{})
	m.requestJoin(t.Context(), peer.Hello{ClusterID: "c", Peer: "n2:1"})
	for id, want := range map[raft.ServerID]bool{"n1@former": false, "n1@a": true} {
		w.servers = []raft.Server{{ID: id}, {ID: "n2@a"}}
		if got := m.Settled(); got != want {
			t.Errorf("with the members %v: Settled() = %t, want %t", w.servers, got, want)
		}
	}
}

// joinRecorder is a fakeCluster that keeps the last join request.
type joinRecorder struct {
	*fakeCluster
	last joinRequest
}

func (r *joinRecorder) Send(_ context.Context, _ string, _ peer.Verb, request any) error {
	r.last, _ = request.(joinRequest)
	return r.askErr
}

// A rebuilt node evicts the member with its ID. It claims to be one only with evidence, and never after that member was seen running.
func TestOnlyFormerMemberClaimsRebuild(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		clusterID, raftID string // in peers.json
		refused, want     bool
	}{{"c", "n1@former", false, true}, {"c", "n1@former", true, false}, {"other", "n1@former", false, false}, {"c", "n2@a", false, false}, {"c", "n1@a", false, false}} {
		w, m := newFounder(t, datadir.Identity{ClusterID: "c", Joining: true})
		recorder := &joinRecorder{fakeCluster: w}
		m.Roster = recorder
		if err := (datadir.Peers{ClusterID: c.clusterID, RaftID: c.raftID}).Save(m.DataDir); err != nil {
			t.Fatal(err)
		}
		if c.refused {
			w.askErr = errs.New(errs.MemberExists, nil, "the member runs")
		}
		for range 3 {
			m.requestJoin(t.Context(), peer.Hello{ClusterID: "c"})
			w.askErr = errs.New(errs.NoLeader, nil, "no leader is known")
		}
		if recorder.last.Rebuilt != c.want {
			t.Errorf("%+v: got Rebuilt = %t, want %t", c, recorder.last.Rebuilt, c.want)
		}
	}
}
