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
	"github.com/treenode/treenode/internal/signal"
)

// discoveryInterval is how often a node without a configuration polls its join
// addresses.
const discoveryInterval = 150 * time.Millisecond

// restoreAdvice is for a node that waits for a cluster which may no longer exist.
const restoreAdvice = `if all nodes have lost their data, restore a backup with "treenode invite --restore" or "treenode restore"`

// Form bootstraps or joins a cluster, and returns once the node has a
// configuration. The same command line works for every start of every node:
//
//   - If a peer belongs to an existing cluster, this node requests to join it.
//   - Otherwise, once the expected number of new nodes see each other, the one with
//     the lowest ID asks each of the others for a pledge, a promise to belong to a
//     new cluster ID. It bootstraps only with all pledges. A pledge is durable and
//     is given to one cluster at a time, so two overlapping sets of nodes cannot
//     form two working clusters.
//
// Every step can be repeated, even by a node that was killed, has changed its
// address or has lost its directory.
func (m *Membership) Form() {
	if !m.awaitClearance() {
		return
	}
	tick := time.NewTicker(discoveryInterval)
	defer tick.Stop()
	for !m.Settled() {
		state := m.formOnce()
		if old := m.forming.Swap(&state); old == nil || *old != state {
			m.Log.Info("waiting for a cluster to form or to admit this node", "state", state)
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

// formOnce makes one attempt to bootstrap or join, and returns a status message.
func (m *Membership) formOnce() string {
	peers, problem := m.discoverPeers()
	// Start the timeout here, so that unreachable addresses do not use it up.
	ctx, cancel := context.WithTimeout(context.Background(), 2*peer.HelloTimeout)
	defer cancel()
	p, ok := m.memberToJoin(peers, problem == "")
	blocked := roster.AwaitsRecovery(p)
	m.awaitsRecovery.Store(blocked != nil)
	if ok {
		state := m.requestJoin(ctx, p) // even if it is blocked: the requests are how p knows
		if blocked != nil {
			return blocked.Error()
		}
		return state
	}
	m.tokenRejected.Store(false)
	if m.BootstrapExpect == 0 || m.Joining() {
		state := "no cluster member responds at the --join addresses" + problem + "; " + restoreAdvice
		if !m.Joining() {
			state += ". For a new cluster, start its nodes once with --bootstrap-expect"
		}
		return state
	}
	group := []peer.Hello{m.Hello()}
	for _, p := range peers {
		if own := m.Owner.ClusterID(); own != "" && p.ClusterID != "" && p.ClusterID != own {
			problem += fmt.Sprintf("; node %s belongs to cluster %s, but this node belongs to cluster %s", p.NodeID, p.ClusterID, own)
			continue
		}
		if p.Member {
			return fmt.Sprintf("waiting for node %s, whose empty cluster may be about to dissolve and join another cluster", p.NodeID)
		}
		if p.Expect == 0 {
			return fmt.Sprintf("node %s has no --bootstrap-expect, and only joins an existing cluster; %s. For a new cluster, give all new nodes the same value", p.NodeID, restoreAdvice)
		}
		if p.Expect != m.BootstrapExpect {
			return fmt.Sprintf("node %s has --bootstrap-expect %d, but this node has %d; give all new nodes the same value", p.NodeID, p.Expect, m.BootstrapExpect)
		}
		group = append(group, p)
	}
	slices.SortFunc(group, roster.CompareHello)
	for i := 1; i < len(group); i++ {
		if group[i].NodeID == group[i-1].NodeID {
			return fmt.Sprintf("two nodes, at %s and %s, have the same node id %q; give each its own --node-id", group[i-1].Peer, group[i].Peer, group[i].NodeID)
		}
	}
	switch {
	case len(group) != m.BootstrapExpect:
		return fmt.Sprintf("found %d of the %d nodes that --bootstrap-expect requires%s", len(group), m.BootstrapExpect, problem)
	case group[0].RaftID != m.Self:
		return fmt.Sprintf("waiting for node %s to bootstrap the cluster", group[0].NodeID)
	}
	if err := m.bootstrap(ctx, group); err != nil {
		return err.Error()
	}
	return "formed a new cluster"
}

// memberToJoin returns the member to send a join request to, if any. A node that is
// joining or has pledged to a cluster keeps to that cluster. A joining node
// switches only if all addresses responded and none belongs to that cluster, which
// may have dissolved.
func (m *Membership) memberToJoin(peers []peer.Hello, allResponded bool) (_ peer.Hello, ok bool) {
	own := m.Owner.ClusterID()
	if i := slices.IndexFunc(peers, func(p peer.Hello) bool { return p.Member && p.ClusterID == own }); own != "" && i >= 0 {
		return peers[i], true
	}
	i := slices.IndexFunc(peers, func(p peer.Hello) bool { return p.Member && !p.Leaving })
	if i < 0 {
		return peer.Hello{}, false
	}
	if own == "" || (m.Joining() && allResponded) {
		return peers[i], true
	}
	return peer.Hello{}, false
}

// discoverPeers queries the join addresses and, if this node is joining, the
// members' last known addresses. It returns the other nodes without duplicates.
func (m *Membership) discoverPeers() (peers []peer.Hello, problem string) {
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

// requestJoin sends a join request to a member. It saves the cluster ID first: the
// leader's Raft stream may arrive before the response, and would be rejected
// without it.
func (m *Membership) requestJoin(ctx context.Context, p peer.Hello) string {
	pledgedTo := "" // keep a pledge to the same cluster, which may not have bootstrapped yet
	if id := m.Owner.Identity(); id.ClusterID == p.ClusterID {
		pledgedTo = id.PledgedTo
	}
	if err := m.setCluster(p.ClusterID, pledgedTo); err != nil {
		return err.Error()
	}
	request := joinRequest{RaftID: m.Self, Peer: m.Network.Addr(), NonVoter: m.NonVoter, Replaces: m.Replaces, Token: m.JoinToken}
	// peers.json stays behind when the rest of a directory is quarantined.
	if known, err := datadir.ReadPeers(m.DataDir); err == nil && known.ClusterID == p.ClusterID && !m.idTaken {
		request.Rebuilt = known.RaftID != m.Self && peer.NodeOf(known.RaftID) == m.NodeID
	}
	err := m.Roster.Send(ctx, p.Peer, peer.VerbJoin, request)
	m.tokenRejected.Store(errs.CodeIn(err) == errs.Forbidden)
	if err != nil {
		m.idTaken = m.idTaken || errs.CodeIn(err) == errs.MemberExists
		if errs.CodeIn(err) == errs.ClusterMismatch { // that cluster has dissolved; any other will do
			err = errors.Join(err, m.setCluster("", ""))
		}
		return "the request to join failed: " + err.Error()
	}
	return "joining; waiting for the leader"
}

// AwaitsRecovery reports whether this node cannot join, because the cluster has lost its
// majority for good.
func (m *Membership) AwaitsRecovery() bool { return m.awaitsRecovery.Load() }

// setCluster durably assigns this node to a cluster. The assignment can change
// until the node has a configuration.
func (m *Membership) setCluster(clusterID, pledgedTo string) error {
	changed := false
	err := m.Owner.Change(func(id *datadir.Identity) error {
		if id.ClusterID == clusterID && id.PledgedTo == pledgedTo {
			return nil
		}
		if m.Replica.IsMember() {
			return errs.New(errs.ClusterMismatch, nil, "this node belongs to cluster %s", id.ClusterID)
		}
		id.ClusterID = clusterID
		id.PledgedTo = pledgedTo
		id.Joining = pledgedTo == ""
		changed = true
		return nil
	})
	if err != nil {
		return errs.WrapDirectoryError(err)
	}
	if changed {
		m.Network.SetClusterID(clusterID)
	}
	return nil
}

// Joining reports whether this node is waiting to be added to an existing cluster.
func (m *Membership) Joining() bool { return m.Owner.Identity().Joining }

// Settled reports whether this node has a configuration. For a joining node, the
// configuration must include the node itself.
func (m *Membership) Settled() bool {
	servers, err := m.Replica.Servers()
	return err == nil && len(servers) > 0 && (!m.Joining() || slices.ContainsFunc(servers, m.Replica.IsSelf))
}

// Settle records that this node has joined. If the write fails, the next start
// repeats it.
func (m *Membership) Settle() {
	if err := m.Owner.Settle(); err != nil && !signal.Closed(m.Replica.Stopped()) {
		m.Log.Warn("cannot record in the data directory that this node has joined; will retry at the next start", "error", err)
	}
}

// pledgeActive reports whether the node that this one pledged to still intends to
// bootstrap that cluster, or already has, in which case this node will soon be a
// member.
func (m *Membership) pledgeActive(id datadir.Identity) bool {
	if id.PledgedTo == "" || id.PledgedTo == m.Network.Addr() {
		return false
	}
	h, err := m.Roster.GreetNode(context.Background(), id.PledgedTo, "")
	return err == nil && h.RaftID != m.Self && h.ClusterID == id.ClusterID
}

// handlePledge grants or rejects a pledge. A pledge binds this node to one cluster
// for as long as the bootstrapping node is reachable.
func (m *Membership) handlePledge(p pledgeRequest) error {
	id := m.Owner.Identity()
	if p.ClusterID == "" || p.From == "" {
		return errs.New(errs.Invalid, nil, "the request to join a new cluster lacks the cluster id or the sender")
	}
	if id.ClusterID != "" && id.ClusterID != p.ClusterID && id.PledgedTo != p.From && m.pledgeActive(id) {
		return errs.New(errs.ClusterMismatch, nil, "node %s has already promised to join the cluster that %s is bootstrapping", m.NodeID, id.PledgedTo)
	}
	return m.setCluster(p.ClusterID, p.From)
}

// bootstrap collects the pledges and creates the cluster.
func (m *Membership) bootstrap(ctx context.Context, group []peer.Hello) error {
	self := m.Network.Addr()
	clusterID := m.Owner.ClusterID()
	for _, p := range group {
		if clusterID == "" {
			// The others may already have pledged to this node, before it lost its
			// directory.
			clusterID = p.ClusterID
		}
	}
	if clusterID == "" {
		random, err := uuid.NewRandom()
		if err != nil {
			return errs.New(errs.Internal, err, "cannot generate random bytes")
		}
		clusterID = random.String()
	}
	id := m.Owner.Identity()
	if m.pledgeActive(id) {
		return errs.New(errs.ClusterMismatch, nil, "this node has already promised to join the cluster that %s is bootstrapping", id.PledgedTo)
	}
	if err := m.setCluster(clusterID, self); err != nil {
		return err
	}
	servers := make([]raft.Server, len(group))
	for i, p := range group {
		if p.RaftID != m.Self {
			if err := m.Roster.Send(ctx, p.Peer, peer.VerbPledge, pledgeRequest{clusterID, self, m.NodeID}); err != nil {
				return fmt.Errorf("node %s did not agree to join the new cluster: %w", p.NodeID, err)
			}
		}
		servers[i] = raft.Server{ID: raft.ServerID(p.RaftID), Address: raft.ServerAddress(p.Peer)}
	}
	m.Log.Info("bootstrapping a new cluster", "cluster", clusterID, "servers", len(servers))
	return m.Replica.Bootstrap(servers)
}

// announceLogInterval is the minimum time between log messages about a failure to report the address.
const announceLogInterval = time.Minute

// Announce reports this member's address to the cluster if it differs from the one
// in the configuration, because the node was restarted with a new address.
func (m *Membership) Announce() {
	if !m.awaitClearance() {
		return
	}
	var logged time.Time
	for range signal.Every(discoveryInterval, m.Replica.Stopped()) {
		servers, err := m.Replica.Configured()
		if err == nil && !slices.ContainsFunc(servers, m.hasStaleAddress) {
			return
		}
		if err = m.announceOnce(); err != nil && time.Since(logged) >= announceLogInterval {
			logged = time.Now()
			m.Log.Info("the cluster does not know this node's new address yet", "address", m.Network.Addr(), "reason", err)
		}
	}
}

// awaitClearance waits until this server may vote, so that a node on a copied
// directory cannot take over a member's address. It returns false if the node stops.
func (m *Membership) awaitClearance() bool {
	select {
	case <-m.Roster.Cleared():
		return true
	case <-m.Replica.Stopped():
		return false
	}
}

func (m *Membership) hasStaleAddress(s raft.Server) bool {
	return string(s.ID) == m.Self && string(s.Address) != m.Network.Addr()
}

// announceOnce updates the address locally if this node is the leader, and
// otherwise tries each other member in turn. It probes a member with Hello first,
// because one that is down would use up the whole timeout.
func (m *Membership) announceOnce() error {
	servers, err := m.Replica.Servers()
	if err != nil {
		return err
	}
	withTimeout := func(f func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), peer.ChangeTimeout)
		defer cancel()
		return f(ctx)
	}
	self := joinRequest{RaftID: m.Self, Peer: m.Network.Addr(), NonVoter: m.NonVoter}
	if _, leads, _ := m.Replica.Leader(); leads {
		return withTimeout(func(ctx context.Context) error { return m.AddMember(ctx, self.RaftID, self.Peer, true) })
	}
	err = errs.New(errs.NoLeader, nil, "no other node is known")
	for _, s := range servers {
		if string(s.ID) == m.Self {
			continue
		}
		if _, err = m.Roster.Greet(context.Background(), string(s.Address)); err != nil {
			continue
		}
		err = withTimeout(func(ctx context.Context) error { return m.Roster.Send(ctx, string(s.Address), peer.VerbJoin, self) })
		if err == nil {
			return nil
		}
	}
	return err
}

// BootstrapAlone creates a single-node cluster.
func (m *Membership) BootstrapAlone() error {
	return m.bootstrap(context.Background(), []peer.Hello{m.Hello()})
}

// LacksJoinToken reports whether the cluster rejected this node's last request to join because of its join token.
func (m *Membership) LacksJoinToken() bool { return m.tokenRejected.Load() }

// Forming returns the reason why the node has no configuration yet, or "" if it has
// one.
func (m *Membership) Forming() string {
	if state := m.forming.Load(); state != nil && *state != "" && !m.Settled() {
		return *state
	}
	return ""
}
