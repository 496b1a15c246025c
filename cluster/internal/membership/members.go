package membership

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// AddMember adds the server at addr to the cluster as a non-voter, to be promoted
// once it has caught up. Adding an existing member has no effect. The new server
// takes the place of a member that is gone and had the same address.
//
// The member's own Config.NonVoter decides whether it is ever promoted. If voter is
// false, a server without that setting is rejected.
func (m *Membership) AddMember(ctx context.Context, raftID, addr string, voter bool) error {
	return m.retryUntilLeader(ctx, func() error { return m.addMember(ctx, joinRequest{RaftID: raftID, Peer: addr, NonVoter: !voter}) })
}

func (m *Membership) addMember(ctx context.Context, j joinRequest) error {
	forwarded, err := m.forwardToLeader(ctx, peer.VerbAdmin, adminRequest{Op: "add", Join: &j})
	if forwarded {
		return err
	}
	return m.admit(ctx, j, true)
}

// handleJoin serves a join request. A follower forwards it unchanged, so that all
// checks happen on the leader.
func (m *Membership) handleJoin(ctx context.Context, j joinRequest) error {
	m.noteLostData(func(s raft.Server) bool { // a member is back with an empty directory
		sameNode := peer.NodeOf(string(s.ID)) == peer.NodeOf(j.RaftID)
		return sameNode && string(s.ID) != j.RaftID && (string(s.Address) == j.Peer || j.Rebuilt)
	})
	if forwarded, err := m.forwardToLeader(ctx, peer.VerbJoin, j); forwarded {
		return err
	}
	return m.admit(ctx, j, !m.RequireJoinToken)
}

// admit adds a server on the leader. If authorized is set, no join token is
// required.
func (m *Membership) admit(ctx context.Context, j joinRequest, authorized bool) error {
	raftID, addr, voter := j.RaftID, j.Peer, !j.NonVoter
	nodeID := peer.NodeOf(raftID)
	m.Gate.Lock()
	defer m.Gate.Unlock()
	if datadir.CheckNodeID(nodeID) != nil || nodeID == raftID {
		return errs.New(errs.Invalid, nil, "%q is not a valid server id: it must have the form NODE@INSTANCE", raftID)
	}
	// If the network authenticates peers, this proves that the server belongs to
	// the node. The request itself does not, because it may have been forwarded.
	h, err := m.Roster.GreetNode(ctx, addr, nodeID)
	switch {
	case err != nil:
		return errs.New(errs.Invalid, err, "server %s can't be reached at %s", raftID, addr)
	case m.Replica.View().GivenUpFor() != "":
		return errs.New(errs.ClusterMismatch, nil, "this cluster was empty and has been dissolved; its node is joining cluster %s", m.Replica.View().GivenUpFor())
	case h.ClusterID != "" && h.ClusterID != m.Owner.ClusterID():
		return errs.New(errs.Invalid, nil, "node %s belongs to another cluster, %s", nodeID, h.ClusterID)
	case h.RaftID != raftID:
		return errs.New(errs.Invalid, nil, "server %s responds at %s, but %s was expected there; check the address", h.RaftID, addr, raftID)
	case !voter && !h.NonVoter:
		return errs.New(errs.Invalid, nil, "cannot add server %s as a non-voter: start it with --nonvoter first", raftID)
	case h.Level < max(m.Gate.Level(), fsm.LevelOldest):
		return errs.New(errs.Invalid, nil, "server %s (version %s) supports log format levels up to %d, but this cluster uses level %d; upgrade it first",
			raftID, h.Version, h.Level, max(m.Gate.Level(), fsm.LevelOldest))
	}
	servers, err := m.Replica.Configured()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == raftID && string(s.Address) == addr }) {
		return nil
	}
	if m.swapsAddress(ctx, j, servers) {
		return m.vacateAddress(j, servers)
	}
	// A member that only changed its address or its directory is already counted.
	isNew := !slices.ContainsFunc(servers, func(s raft.Server) bool { return peer.NodeOf(string(s.ID)) == nodeID })
	displaced, err := m.findDisplaced(ctx, j, servers, isNew)
	if err != nil {
		return err
	}
	if isNew && !authorized {
		// A node that needs no token still uses up the one that it has, which would otherwise admit it again.
		err := m.useJoinToken(raftID, j.Token)
		if err != nil && !m.hasExemption(fsm.ReturnID(nodeID)) && !m.isFounder(raftID, len(servers)) {
			m.logRejectedJoin(raftID, addr, err)
			return err
		}
	}
	for _, old := range displaced {
		if err := m.displace(ctx, old, j); err != nil {
			return err
		}
	}
	m.Log.Info("adding a member", "server", raftID, "peer", addr)
	if err := m.Replica.AddNonvoter(raftID, addr); err != nil {
		return err
	}
	if isNew && m.hasExemption(fsm.FoundersID) && len(servers)+1 >= m.founderCount() {
		// If this fails, the node is a member all the same. The exemption admits nobody to a complete cluster, and a
		// removal revokes the exemption first.
		return m.revokeExemption(fsm.FoundersID)
	}
	return nil
}

// logRejectedJoin logs a rejected join. It is rate-limited, because the node
// retries several times a second. The caller must hold the gate's lock.
func (m *Membership) logRejectedJoin(raftID, addr string, reason error) {
	if last, ok := m.rejectionLogged[raftID]; ok && time.Since(last) < rejectionLogInterval {
		return
	}
	if m.rejectionLogged == nil || len(m.rejectionLogged) >= MembersMax {
		m.rejectionLogged = map[string]time.Time{}
	}
	m.rejectionLogged[raftID] = time.Now()
	m.Log.Warn("rejected a node's request to join", "server", raftID, "peer", addr, "reason", reason)
}

// pollMembers periodically calls visit for each member until ctx is canceled, which
// happens when leadership ends.
func (m *Membership) pollMembers(ctx context.Context, interval time.Duration, visit func(s raft.Server, all []raft.Server)) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		servers, err := m.Replica.Servers()
		if err != nil {
			continue
		}
		for _, s := range servers {
			visit(s, servers)
		}
	}
}
