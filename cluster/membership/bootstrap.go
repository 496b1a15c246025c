package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/cluster/signal"
)

// formInterval is how often a node without a configuration looks around.
const formInterval = 150 * time.Millisecond

// Form brings a node without a configuration into a cluster, and returns once
// it has one. The same command line serves every start of every node:
//
//   - A peer that belongs to a formed cluster is asked to take this node in.
//   - Otherwise, once as many new nodes as expected see each other, the one
//     with the lowest id asks each for a pledge to a new cluster id, and only
//     with all of them bootstraps. A node gives its pledge durably, to one cluster at
//     a time, so two sets of nodes that overlap can't form two clusters that work.
//
// Every step can be done again: by a node that was killed, by one that is at another
// address since, and by one that lost its directory.
func (m *Membership) Form() {
	tick := time.NewTicker(formInterval)
	defer tick.Stop()
	for !m.Settled() {
		state := m.formOnce()
		if old := m.forming.Swap(&state); old == nil || *old != state {
			m.Log.Info("waiting for a cluster", "state", state)
		}
		select {
		case <-m.Replica.Stopped():
			return
		case <-tick.C:
		}
	}
	m.Settle()
	formed := ""
	m.forming.Store(&formed)
}

// formOnce looks around once and says what it found.
func (m *Membership) formOnce() string {
	peers, problem := m.lookAround()
	// From here on, so that addresses where nobody answers take none of it.
	ctx, cancel := context.WithTimeout(context.Background(), 2*peer.HelloTimeout)
	defer cancel()
	if p, ok := m.memberToJoin(peers, problem == ""); ok {
		return m.joinAt(ctx, p)
	}
	if m.BootstrapExpect == 0 || m.Joining() {
		return "no member of a cluster answers at the join addresses" + problem
	}
	group := []peer.Hello{m.Hello()}
	for _, p := range peers {
		if own := m.Owner.ClusterID(); own != "" && p.ClusterID != "" && p.ClusterID != own {
			problem += fmt.Sprintf("; node %s belongs to cluster %s, this one to %s", p.NodeID, p.ClusterID, own)
			continue
		}
		if p.Member {
			return fmt.Sprintf("the cluster of node %s may give itself up for another one", p.NodeID)
		}
		if p.Expect != m.BootstrapExpect {
			return fmt.Sprintf("node %s expects %d nodes, this one %d", p.NodeID, p.Expect, m.BootstrapExpect)
		}
		group = append(group, p)
	}
	slices.SortFunc(group, roster.CompareHello)
	for i := 1; i < len(group); i++ {
		if group[i].NodeID == group[i-1].NodeID {
			return fmt.Sprintf("two nodes, at %s and %s, have the id %q", group[i-1].Peer, group[i].Peer, group[i].NodeID)
		}
	}
	switch {
	case len(group) != m.BootstrapExpect:
		return fmt.Sprintf("%d of %d nodes have been found%s", len(group), m.BootstrapExpect, problem)
	case group[0].RaftID != m.Self:
		return fmt.Sprintf("node %s is to begin", group[0].NodeID)
	}
	if err := m.bootstrap(ctx, group); err != nil {
		return err.Error()
	}
	return "formed a new cluster"
}

// memberToJoin returns the member that is to take this node in, if there is one. All is
// whether everybody has answered who was greeted. A node that waits for a cluster, or is
// pledged to one, stays with that. Only where no member of it is left it joins another: the
// one that it asked may have given itself up meanwhile.
func (m *Membership) memberToJoin(peers []peer.Hello, all bool) (_ peer.Hello, ok bool) {
	own := m.Owner.ClusterID()
	if i := slices.IndexFunc(peers, func(p peer.Hello) bool { return p.Member && p.ClusterID == own }); own != "" && i >= 0 {
		return peers[i], true
	}
	if i := slices.IndexFunc(peers, func(p peer.Hello) bool { return p.Member && !p.Leaving }); i >= 0 && (own == "" || m.Joining() && all) {
		return peers[i], true
	}
	return peer.Hello{}, false
}

// lookAround greets every join address, and where members were known to be if
// this node is to join them, and returns the other nodes, each once.
func (m *Membership) lookAround() (peers []peer.Hello, problem string) {
	addresses := m.Join
	if m.Joining() {
		if known, err := datadir.ReadPeers(m.DataDir); err == nil {
			addresses = append(known.Addresses(m.Self), addresses...)
		}
	}
	peers, problems := m.Roster.GreetAll(addresses)
	if len(problems) > 0 {
		problem = "; " + problems[slices.Min(slices.Collect(maps.Keys(problems)))].Error()
	}
	return slices.DeleteFunc(peers, func(p peer.Hello) bool { return p.RaftID == m.Self }), problem
}

// joinAt asks a member to take this node in. The cluster's id is kept first:
// the leader's stream, which may come before the answer, is refused without.
func (m *Membership) joinAt(ctx context.Context, p peer.Hello) string {
	pledgedTo := "" // a pledge to this very cluster stands: it may not have begun
	if id := m.Owner.Identity(); id.ClusterID == p.ClusterID {
		pledgedTo = id.PledgedTo
	}
	if err := m.enter(p.ClusterID, pledgedTo); err != nil {
		return err.Error()
	}
	if err := m.Roster.Ask(ctx, p.Peer, peer.VerbJoin, join{m.Self, m.Network.Addr(), m.NonVoter, m.Replaces, m.JoinToken}); err != nil {
		if errs.CodeIn(err) == errs.ClusterMismatch { // it has given itself up: any other will do
			err = errors.Join(err, m.enter("", ""))
		}
		return "asked to join: " + err.Error()
	}
	return "joining; waiting for the leader"
}

// enter makes this node belong to a cluster, durably. A node without a
// configuration may change its mind.
func (m *Membership) enter(clusterID, pledgedTo string) error {
	changed := false
	err := m.Owner.Change(func(id *datadir.Identity) error {
		if id.ClusterID == clusterID && id.PledgedTo == pledgedTo {
			return nil
		}
		if m.Replica.IsMember() {
			return errs.New(errs.ClusterMismatch, nil, "this node belongs to cluster %s", id.ClusterID)
		}
		id.ClusterID, id.PledgedTo, id.Joining = clusterID, pledgedTo, pledgedTo == ""
		changed = true
		return nil
	})
	if err != nil {
		return errs.OfDirectory(err)
	}
	if changed {
		m.Network.SetClusterID(clusterID)
	}
	return nil
}

// Joining reports whether this node waits to be taken into a cluster that
// exists.
func (m *Membership) Joining() bool { return m.Owner.Identity().Joining }

// Settled reports whether this node has a configuration, with itself in it if it
// had to ask for that.
func (m *Membership) Settled() bool {
	servers, err := m.Replica.Servers()
	return err == nil && len(servers) > 0 && (!m.Joining() || slices.ContainsFunc(servers, m.Replica.IsSelf))
}

// Settle notes that this node was taken in. If it can't, the next start does.
func (m *Membership) Settle() {
	if err := m.Owner.Settle(); err != nil {
		m.Log.Warn("that this node was taken in can't be noted yet", "error", err)
	}
}

// pledgeStands reports whether the node that was to begin this node's cluster is still
// about to. One that has begun counts as a member's: then this node would be one soon.
func (m *Membership) pledgeStands(id datadir.Identity) bool {
	if id.PledgedTo == "" || id.PledgedTo == m.Network.Addr() {
		return false
	}
	h, err := m.Roster.GreetNode(context.Background(), id.PledgedTo, "")
	return err == nil && h.RaftID != m.Self && h.ClusterID == id.ClusterID
}

// takePledge answers peer.VerbPledge: once given, a pledge stands for that cluster only,
// and for as long as the node is there that is to begin it.
func (m *Membership) takePledge(p pledge) error {
	id := m.Owner.Identity()
	if p.ClusterID == "" || p.From == "" {
		return errs.New(errs.Invalid, nil, "a pledge needs a cluster id and a sender")
	}
	if id.ClusterID != "" && id.ClusterID != p.ClusterID && id.PledgedTo != p.From && m.pledgeStands(id) {
		return errs.New(errs.ClusterMismatch, nil, "node %s is pledged to the cluster that %s begins", m.NodeID, id.PledgedTo)
	}
	return m.enter(p.ClusterID, p.From)
}

// bootstrap collects the pledges and begins the cluster.
func (m *Membership) bootstrap(ctx context.Context, group []peer.Hello) error {
	self := m.Network.Addr()
	clusterID := m.Owner.ClusterID()
	for _, p := range group {
		if clusterID == "" {
			// The others may be pledged to this node already, by a directory
			// that was lost since.
			clusterID = p.ClusterID
		}
	}
	if clusterID == "" {
		random, err := uuid.NewRandom()
		if err != nil {
			return errs.New(errs.Internal, err, "no randomness")
		}
		clusterID = random.String()
	}
	id := m.Owner.Identity()
	if m.pledgeStands(id) {
		return errs.New(errs.ClusterMismatch, nil, "this node is pledged to the cluster that %s begins", id.PledgedTo)
	}
	if err := m.enter(clusterID, self); err != nil {
		return err
	}
	servers := make([]raft.Server, len(group))
	for i, p := range group {
		if p.RaftID != m.Self {
			if err := m.Roster.Ask(ctx, p.Peer, peer.VerbPledge, pledge{clusterID, self, m.NodeID}); err != nil {
				return fmt.Errorf("node %s gives no pledge: %w", p.NodeID, err)
			}
		}
		servers[i] = raft.Server{ID: raft.ServerID(p.RaftID), Address: raft.ServerAddress(p.Peer)}
	}
	m.Log.Info("bootstrapping a new cluster", "cluster", clusterID, "servers", len(servers))
	return m.Replica.Bootstrap(servers)
}

// Announce tells the cluster where this member is now, if that is not where
// the configuration has it: it was started with another address.
func (m *Membership) Announce() {
	select {
	case <-m.Roster.Seated(): // a copy of this node's directory must not draw its address to itself
	case <-m.Replica.Stopped():
		return
	}
	for range signal.Every(formInterval, m.Replica.Stopped()) {
		servers, err := m.Replica.Configured()
		if err == nil && !slices.ContainsFunc(servers, m.isElsewhere) {
			return
		}
		if err = m.announceTo(); err != nil {
			m.Log.Info("the cluster does not know this node's new address yet", "address", m.Network.Addr(), "reason", err)
		}
	}
}

func (m *Membership) isElsewhere(s raft.Server) bool {
	return string(s.ID) == m.Self && string(s.Address) != m.Network.Addr()
}

// announceTo asks this node, if it leads, or else every other one in turn that
// answers a greeting: one that is off would take all the time there is.
func (m *Membership) announceTo() error {
	servers, err := m.Replica.Servers()
	if err != nil {
		return err
	}
	tell := func(f func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), peer.ChangeTimeout)
		defer cancel()
		return f(ctx)
	}
	self := join{RaftID: m.Self, Peer: m.Network.Addr(), NonVoter: m.NonVoter}
	if _, leads, _ := m.Replica.Leader(); leads {
		return tell(func(ctx context.Context) error { return m.AddMember(ctx, self.RaftID, self.Peer, true) })
	}
	err = errs.New(errs.NoLeader, nil, "no other node is known")
	for _, s := range servers {
		if string(s.ID) == m.Self {
			continue
		}
		if _, err = m.Roster.Greet(context.Background(), string(s.Address)); err != nil {
			continue
		}
		err = tell(func(ctx context.Context) error { return m.Roster.Ask(ctx, string(s.Address), peer.VerbJoin, self) })
		if err == nil {
			return nil
		}
	}
	return err
}

// BootstrapAlone begins a cluster of this one node.
func (m *Membership) BootstrapAlone() error {
	return m.bootstrap(context.Background(), []peer.Hello{m.Hello()})
}

// Forming is why there is no configuration yet; empty if there is one.
func (m *Membership) Forming() string {
	if state := m.forming.Load(); state != nil && *state != "" && !m.Settled() {
		return *state
	}
	return ""
}
