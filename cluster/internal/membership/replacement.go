package membership

import (
	"context"
	"crypto/rand"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// replacements returns the members and their records. It does not say which are lost.
func (m *Membership) replacements() (c replacement.Cluster, err error) {
	c.Now, err = m.Roster.Stamp()
	if err != nil {
		return c, err
	}
	c.Records = replacement.Decode(m.Replica.View().JoinTokens())
	c.Servers, err = m.Replica.Servers()
	return c, err
}

// takeStep carries out a step. The caller must be the leader and hold the gate's lock.
func (m *Membership) takeStep(ctx context.Context, c replacement.Cluster, step replacement.Step) error {
	if step.Demote != "" {
		// Raft counts a configuration before it is committed. Without this check, a leader
		// that is cut off could shrink the majority until it needs nobody else.
		if err := m.checkQuorumWithout(ctx, c.Servers, step.Demote); err != nil {
			return err
		}
		// A demotion that is refused must leave no records.
		if err := m.checkMajorityWithout(ctx, step.Demote); err != nil {
			return err
		}
	}
	for _, u := range step.Updates {
		if err := m.storeRecord(u.Server, u.Record); err != nil {
			return err
		}
	}
	for _, s := range c.Servers {
		switch s.ID {
		case step.Demote:
			if err := m.demoteVoter(ctx, s.ID); err != nil {
				return err
			}
			m.Log.Warn("demoted an unreachable voter that has a successor; it votes again when it returns", "server", s.ID)
		case step.Restore:
			if err := m.Replica.AddVoter(s); err != nil {
				return err
			}
			m.Log.Info("gave a member its vote back, because the other voters are an even number", "server", s.ID)
		}
	}
	return nil
}

// restoreVote gives a demoted member its vote back if a change has left an even number of
// voters. The caller must be the leader and hold the gate's lock.
func (m *Membership) restoreVote(ctx context.Context) error {
	c, err := m.replacements()
	if err != nil {
		return err
	}
	return m.takeStep(ctx, c, c.Balance()) // no member is lost in c, so none is demoted
}

// checkQuorumWithout returns nil if a majority of voters follows this leader, not counting id.
func (m *Membership) checkQuorumWithout(ctx context.Context, servers []raft.Server, id raft.ServerID) error {
	term := m.Replica.Leads()
	if term == nil {
		return errs.New(errs.NoLeader, replica.ErrNotLeader, "this node is not the leader, or has not confirmed its leadership yet")
	}
	return m.Quorum.ConfirmWithout(ctx, term, servers, string(id))
}

// storeRecord commits a server's record. The caller must be the leader and hold the
// gate's lock.
func (m *Membership) storeRecord(id raft.ServerID, r replacement.Record) error {
	now, err := m.Roster.Stamp()
	if err != nil {
		return err
	}
	for _, change := range replacement.Changes(m.Replica.View().JoinTokens(), string(id), r, now) {
		at, err := m.Roster.Stamp()
		if err != nil {
			return err
		}
		if _, err := rand.Read(change.Token.Hash[:]); err != nil { // a hash with no known secret
			return errs.New(errs.Internal, err, "cannot generate random bytes")
		}
		if _, err := m.Gate.Append(fsm.EncodeJoinToken(at, change))(); err != nil {
			return err
		}
	}
	return nil
}

// updateRecord is like storeRecord for a caller without the lock. It does not create a
// record, because the server may have been removed in the meantime.
func (m *Membership) updateRecord(id raft.ServerID, r replacement.Record) error {
	m.Gate.Lock()
	defer m.Gate.Unlock()
	if replacement.Decode(m.Replica.View().JoinTokens())[string(id)].State == replacement.None {
		return nil
	}
	return m.storeRecord(id, r)
}

// findDisplaced returns the members that must go before a server can be added, because
// they have its node ID or its address, or because it was told to replace them. It
// returns an error if one of them may still be needed. servers has the configured addresses.
// isNew means that none of them has the joining server's node ID.
func (m *Membership) findDisplaced(ctx context.Context, j joinRequest, servers []raft.Server, isNew bool) (displaced []raft.Server, err error) {
	records, nodeID := replacement.Decode(m.Replica.View().JoinTokens()), peer.NodeOf(j.RaftID)
	for _, s := range servers {
		r, node, sameAddr := records[string(s.ID)], peer.NodeOf(string(s.ID)), string(s.Address) == j.Peer
		// Only a newcomer that will vote can be the successor of a member that has none.
		succeeds := isNew && !j.NonVoter && (s.Suffrage == raft.Voter || r.LostVote())
		switch {
		case string(s.ID) == j.RaftID:
			continue // it has moved, as its response at the new address has shown
		case node == nodeID && sameAddr: // it has lost its directory
		case node == nodeID:
			replaceable := j.Rebuilt || r.State == replacement.Replaced
			if !replaceable || m.responds(ctx, s) {
				return nil, errs.New(errs.MemberExists, nil, "node id %s belongs to server %s at %s; remove that server or choose another id", nodeID, s.ID, s.Address)
			}
		case node == j.Replaces:
			if m.responds(ctx, s) {
				return nil, errs.New(errs.MemberExists, nil, "node %s cannot replace %s, which is still running: stop the old node first", nodeID, node)
			}
		case sameAddr:
			replaceable := succeeds || r.State == replacement.Replaced
			if !replaceable || m.responds(ctx, s) {
				return nil, errs.New(errs.MemberExists, nil, "address %s belongs to server %s; remove that server first", j.Peer, s.ID)
			}
		default:
			continue
		}
		displaced = append(displaced, s)
	}
	if len(servers)-len(displaced) < MembersMax || !isNew {
		return displaced, nil
	}
	for _, s := range servers {
		if records[string(s.ID)].State == replacement.Replaced && !m.responds(ctx, s) {
			return []raft.Server{s}, nil
		}
	}
	return nil, errs.New(errs.Invalid, nil, "a cluster can have at most %d members", MembersMax)
}

// responds reports whether a member is running, at whichever address it was found.
func (m *Membership) responds(ctx context.Context, s raft.Server) bool {
	h, err := m.Roster.Greet(ctx, string(m.Replica.AddressOf(s)))
	return err == nil && h.RaftID == string(s.ID)
}

// displace removes a member in favor of the server that is joining. The caller must be
// the leader and hold the gate's lock.
func (m *Membership) displace(ctx context.Context, old raft.Server, j joinRequest) error {
	c, err := m.replacements()
	if err != nil {
		return err
	}
	if err := m.checkQuorumWithout(ctx, c.Servers, old.ID); err != nil {
		return err
	}
	nodeID, own := peer.NodeOf(j.RaftID), c.Records[string(old.ID)]
	if peer.NodeOf(string(old.ID)) == nodeID {
		m.allowRejoin(nodeID)
	}
	// The new server fills this member's place, so it must not also replace another.
	if !j.NonVoter && own.State != replacement.Replaced && (old.Suffrage == raft.Voter || own.LostVote()) {
		if err := m.storeRecord(old.ID, replacement.Record{State: replacement.Replaced, Successor: j.RaftID}); err != nil {
			return err
		}
	}
	m.Log.Warn("a new server replaces an unreachable member", "old", old.ID, "new", j.RaftID)
	return m.Replica.RemoveServer(old.ID)
}
