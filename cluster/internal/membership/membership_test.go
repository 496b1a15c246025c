package membership

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/gate"
	"github.com/treenode/treenode/cluster/internal/quorum"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// fakeCluster simulates a leader's replica and the nodes it can reach. Methods that
// no test needs fall through to the nil interfaces.
type fakeCluster struct {
	Replica
	Others
	machine  *fsm.Machine
	index    uint64
	servers  []raft.Server
	nodes    map[string]peer.Hello // reachable nodes, by address
	stampErr error
	elapsed  time.Duration // since the cluster's time began
	deposed  bool          // the other nodes are in a later term
	askErr   error         // the response to every request
}

var leaderTerm = &replica.Term{Number: 1}

func (*fakeCluster) Leads() *replica.Term                       { return leaderTerm }
func (*fakeCluster) Leader() (addr string, self, ok bool)       { return "", true, true }
func (*fakeCluster) LeaderChanged() <-chan struct{}             { return nil }
func (*fakeCluster) Stopped() <-chan struct{}                   { return nil }
func (*fakeCluster) Usable() error                              { return nil }
func (*fakeCluster) LastIndex() uint64                          { return 0 }
func (*fakeCluster) IsSelf(s raft.Server) bool                  { return s.ID == "n1@a" }
func (*fakeCluster) CheckAllSupport(context.Context, int) error { return nil }

func (w *fakeCluster) Stamp() (tree.Time, error) {
	return 1 + tree.Time(w.elapsed.Microseconds()), w.stampErr
}
func (w *fakeCluster) View() *fsm.View                    { return w.machine.View() }
func (w *fakeCluster) Servers() ([]raft.Server, error)    { return w.servers, nil }
func (w *fakeCluster) Configured() ([]raft.Server, error) { return w.servers, nil }

func (w *fakeCluster) Append(entry []byte) func() (replica.Applied, error) {
	w.index++
	_, err := w.machine.Apply(w.index, entry)
	return func() (replica.Applied, error) { return replica.Applied{Index: w.index}, err }
}

func (w *fakeCluster) LookUp(id string) (newLeader raft.Server, voters int, err error) {
	for _, s := range w.servers {
		if peer.NodeOf(string(s.ID)) == id || string(s.ID) == id {
			newLeader = s
		}
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return newLeader, voters, nil
}

func (w *fakeCluster) AddNonvoter(id, addr string) error {
	w.servers = slices.DeleteFunc(slices.Clone(w.servers), func(s raft.Server) bool { return string(s.ID) == id })
	w.servers = append(w.servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(addr)})
	return nil
}

func (w *fakeCluster) RemoveServer(id raft.ServerID) error {
	w.servers = slices.DeleteFunc(slices.Clone(w.servers), func(s raft.Server) bool { return s.ID == id })
	return nil
}

func (w *fakeCluster) GreetNode(_ context.Context, addr, _ string) (peer.Hello, error) {
	if h, ok := w.nodes[addr]; ok {
		return h, nil
	}
	return peer.Hello{}, errors.New("silent")
}

func (w *fakeCluster) GreetAll(addresses []string) (responses []peer.Hello, problems map[string]error) {
	if slices.Equal(addresses, []string{allNodes}) {
		addresses = []string{"n1:1", "n2:1", "n3:1"}
	}
	problems = map[string]error{}
	for _, addr := range addresses {
		if addr == dualStack {
			addr, problems["[::2]:1"] = "n2:1", errors.New("no response")
		}
		if h, ok := w.nodes[addr]; ok {
			responses = append(responses, h)
		} else {
			problems[addr] = errors.New("no response")
		}
	}
	return responses, problems
}

// allNodes is a name with the addresses of n1 to n3.
const allNodes = "nodes:1"

// dualStack is a name with the address of n2, and another at which nothing listens.
const dualStack = "n2.example:1"

func (w *fakeCluster) Absent(_ context.Context, servers []raft.Server, _ uint64) map[raft.ServerID]string {
	absent := map[raft.ServerID]string{}
	for _, s := range servers {
		if _, ok := w.nodes[string(s.Address)]; !ok {
			absent[s.ID] = "silent"
		}
	}
	return absent
}

func (w *fakeCluster) Send(context.Context, string, peer.Verb, any) error { return w.askErr }

func (*fakeCluster) CurrentTerm() uint64                        { return leaderTerm.Number }
func (*fakeCluster) State() raft.RaftState                      { return raft.Leader }
func (*fakeCluster) AddressOf(s raft.Server) raft.ServerAddress { return s.Address }
func (w *fakeCluster) IsMember() bool                           { return len(w.servers) > 0 }

func (w *fakeCluster) Greet(ctx context.Context, addr string) (peer.Hello, error) {
	return w.GreetNode(ctx, addr, "")
}

// termReporter responds to the leader's queries for the terms of a fakeCluster's nodes.
type termReporter struct {
	quorum.Others
	cluster *fakeCluster
}

func (r termReporter) Call(_ context.Context, addr string, _ peer.Verb, server []byte) ([]byte, error) {
	switch {
	case r.cluster.nodes[addr].RaftID != string(server):
		return nil, errors.New("silent")
	case r.cluster.deposed:
		return quorum.EncodeIndex(leaderTerm.Number + 1), nil
	}
	return quorum.EncodeIndex(leaderTerm.Number), nil
}

// newLeader returns leader n1 with the given members. Nodes n1 to n3 are all
// reachable.
func newLeader(t *testing.T, members ...string) (*fakeCluster, *Membership) {
	t.Helper()
	w := &fakeCluster{machine: fsm.New(nil), nodes: map[string]peer.Hello{}}
	for _, node := range []string{"n1", "n2", "n3"} {
		w.nodes[node+":1"] = peer.Hello{NodeID: node, RaftID: node + "@a", Peer: node + ":1", Level: fsm.Level}
		if slices.Contains(members, node) {
			w.servers = append(w.servers, raft.Server{ID: raft.ServerID(node + "@a"), Address: raft.ServerAddress(node + ":1")})
		}
	}
	log, owner := hclog.NewNullLogger(), datadir.NewOwner("", datadir.Identity{})
	g := gate.New(gate.Config{Replica: w, Members: w, Owner: owner, Log: log, Newest: fsm.Level, Reached: fsm.Level})
	return w, New(Config{
		Replica: w, Roster: w, Gate: g, Quorum: quorum.New(w, termReporter{cluster: w}), Owner: owner, Self: "n1@a", Log: log,
		NodeID: "n1", Join: []string{"n1:1", "n2:1", "n3:1"}, BootstrapExpect: 3, RequireJoinToken: true,
		Requester: func(context.Context) string { return "" },
	})
}

// The nodes that a restored cluster waits for join without tokens until it is
// complete. The first node may announce a new address at any point, and is counted
// only once.
func TestFoundersJoinInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"n1 n2 n3", "n2 n1 n3", "n2 n3 n1", "n3 n1 n2"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			w, m := newLeader(t, "n1")
			w.servers[0].Address = "old:1"
			exemption := fsm.JoinToken{ID: fsm.FoundersID, Hash: [sha256.Size]byte{1}, Expires: 1 << 40}
			if _, err := w.Append(fsm.EncodeJoinToken(1, fsm.JoinTokenChange{Op: fsm.JoinTokenMake, Token: exemption}))(); err != nil {
				t.Fatal(err)
			}
			for node := range strings.FieldsSeq(order) {
				if err := m.handleJoin(t.Context(), joinRequest{RaftID: node + "@a", Peer: node + ":1"}); err != nil {
					t.Errorf("handleJoin(%s) = %v, want nil", node, err)
				}
			}
			w.nodes["n4:1"] = peer.Hello{NodeID: "n4", RaftID: "n4@a", Peer: "n4:1", Level: fsm.Level}
			if err := m.handleJoin(t.Context(), joinRequest{RaftID: "n4@a", Peer: "n4:1"}); errs.CodeIn(err) != errs.Forbidden {
				t.Errorf("a fourth node without a token: %v", err)
			}
		})
	}
}

// Without --bootstrap-expect, a restored cluster waits for a node at each join address,
// also for one that starts later.
func TestFoundersJoinWithoutBootstrapExpect(t *testing.T) {
	t.Parallel()
	for name, join := range map[string][]string{
		"one name":        {allNodes},
		"all nodes":       {"n1:1", "n2:1", "n3:1"},
		"the other nodes": {"n2:1", "n3:1"},
		"dual stack":      {"n1:1", dualStack, "n3:1"},
	} {
		t.Run(name, func(t *testing.T) { testFoundersJoin(t, join) })
	}
}

func testFoundersJoin(t *testing.T, join []string) {
	t.Helper()
	w, m := newLeader(t, "n1")
	m.BootstrapExpect, m.Join = 0, join
	exemption := fsm.JoinToken{ID: fsm.FoundersID, Hash: [sha256.Size]byte{1}, Expires: 1 << 40}
	if _, err := w.Append(fsm.EncodeJoinToken(1, fsm.JoinTokenChange{Op: fsm.JoinTokenMake, Token: exemption}))(); err != nil {
		t.Fatal(err)
	}
	n3 := w.nodes["n3:1"]
	delete(w.nodes, "n3:1")
	for _, node := range []string{"n2", "n3"} {
		if err := m.handleJoin(t.Context(), joinRequest{RaftID: node + "@a", Peer: node + ":1"}); err != nil {
			t.Errorf("handleJoin(%s) = %v, want nil", node, err)
		}
		w.nodes["n3:1"] = n3
	}
	if m.hasExemption(fsm.FoundersID) {
		t.Error("got an exemption in the complete cluster, want none")
	}
}

// A member is removed only if a majority of the remaining voters is reachable.
func TestRemoveMemberKeepsMajority(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		down, remove string
		want         errs.Code
	}{{"", "n2", ""}, {"n3", "n3", ""}, {"n3", "n2", errs.LastVoter}, {"n3", "n1", errs.LastVoter}} {
		w, m := newLeader(t, "n1", "n2", "n3")
		delete(w.nodes, c.down+":1")
		err := m.RemoveMember(t.Context(), c.remove)
		if errs.CodeIn(err) != c.want || err != nil && !strings.Contains(err.Error(), "Start n3 first") {
			t.Errorf("%q is down, %s is removed: %v", c.down, c.remove, err)
		}
	}
}

// A node that is removed while it still has an exemption could join again without a token.
func TestRemovalFailsIfExemptionStays(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1", "n2", "n3")
	w.servers[2].Suffrage = raft.Nonvoter
	exemption := fsm.JoinToken{ID: fsm.ReturnID("n3"), Hash: [sha256.Size]byte{1}, Node: "n3", Expires: 1 << 40}
	if _, err := w.Append(fsm.EncodeJoinToken(1, fsm.JoinTokenChange{Op: fsm.JoinTokenMake, Token: exemption}))(); err != nil {
		t.Fatal(err)
	}
	w.stampErr = errors.New("the time is unknown")
	if err := m.removeMember(t.Context(), "n3"); !errors.Is(err, w.stampErr) || len(w.servers) != 3 {
		t.Errorf("got %v and %d members, want %v and 3", err, len(w.servers), w.stampErr)
	}
	w.stampErr = nil
	if err := m.removeMember(t.Context(), "n3"); err != nil || m.hasExemption(exemption.ID) {
		t.Errorf("got %v and the exemption %t, want neither", err, m.hasExemption(exemption.ID))
	}
}
