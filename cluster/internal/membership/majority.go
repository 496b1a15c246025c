package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
)

// A membership change that leaves no reachable majority of voters cannot be undone:
// the cluster then has no leader, and needs one for the next change. Such a change
// is therefore rejected in advance. That includes a change to a voter that seems to be
// down: it may be starting, and about to complete the only majority that is left.

// demoteInterval is how often the leader checks for voters that are configured as
// non-voters.
const demoteInterval = 2 * time.Second

// demoteVoter is the only way in which a voter becomes a non-voter. The caller must be
// the leader and hold the gate's lock.
func (m *Membership) demoteVoter(ctx context.Context, id raft.ServerID) error {
	if err := m.checkMajorityWithout(ctx, id); err != nil {
		return err
	}
	return m.Replica.DemoteVoter(id)
}

// checkMajorityWithout returns nil if a majority of the voters other than leaving
// responds to a query that is sent after the call. Earlier responses, such as those to
// Raft's heartbeats, may be from a node that has stopped since.
//
// The error names the voters that are down and an order of steps that works. The caller
// must be the leader and hold the gate's lock.
func (m *Membership) checkMajorityWithout(ctx context.Context, leaving raft.ServerID) error {
	servers, err := m.Replica.Servers()
	if err != nil {
		return err
	}
	remaining := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter || s.ID == leaving })
	if len(remaining) == 0 {
		return errs.New(errs.LastVoter, nil, "%s is the last voter, and cannot be removed", leaving)
	}
	absent := m.Roster.Absent(ctx, remaining, m.Replica.LastIndex())
	responding := len(remaining) - len(absent)
	if responding > len(remaining)/2 {
		return nil
	}
	var down, why []string
	for id, reason := range absent {
		down = append(down, peer.NodeOf(string(id)))
		why = append(why, fmt.Sprintf("%s (%s)", peer.NodeOf(string(id)), reason))
	}
	slices.Sort(down)
	slices.Sort(why)
	node := peer.NodeOf(string(leaving))
	advice := "Start " + strings.Join(down, " and ") + " first, and let each node catch up"
	// The removal of an absent voter is checked in the same way, with leaving in its place.
	leavingOnly := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.ID != leaving })
	if responding+1 > len(remaining)/2 && len(m.Roster.Absent(ctx, leavingOnly, m.Replica.LastIndex())) == 0 {
		advice += fmt.Sprintf(". If a node is permanently lost, run \"treenode cluster remove %s\" before you remove %s", down[0], node)
	}
	return errs.New(errs.LastVoter, nil,
		"the cluster needs %s while other nodes are down: without it, only %d of %d voters would respond, which is not a majority. Down: %s. %s",
		node, responding, len(remaining), strings.Join(why, "; "), advice)
}

// DemoteVoters demotes voters that have been restarted as non-voters, and notifies
// members that were demoted while they were down. It runs while this node is the
// leader.
func (m *Membership) DemoteVoters(ctx context.Context) {
	lastLogged := ""
	m.pollMembers(ctx, demoteInterval, func(s raft.Server, all []raft.Server) {
		if s.Suffrage != raft.Voter {
			if err := m.notifyDemoted(ctx, s); err != nil {
				m.Log.Debug("cannot yet notify a member that it was demoted to a non-voter", "server", s.ID, "error", err)
			}
			return
		}
		if err := m.demote(ctx, s, all); err != nil && err.Error() != lastLogged {
			lastLogged = err.Error()
			m.Log.Warn("a member still votes, although it was started with --nonvoter", "server", s.ID, "reason", err)
		}
	})
}

func (m *Membership) demote(ctx context.Context, s raft.Server, servers []raft.Server) error {
	if m.Replica.IsSelf(s) {
		if !m.NonVoter {
			return nil
		}
		return m.Replica.HandToAny(ctx, servers) // the next leader demotes this node
	}
	h, err := m.Roster.Greet(ctx, string(s.Address))
	if err != nil || h.RaftID != string(s.ID) || !h.NonVoter {
		return nil //nolint:nilerr // it is down, and keeps its vote
	}
	m.Gate.Lock()
	defer m.Gate.Unlock()
	if err := m.demoteVoter(ctx, s.ID); err != nil {
		return err
	}
	m.Log.Info("demoted a member that was started with --nonvoter", "server", s.ID)
	return nil
}

// notifyDemoted tells a non-voter that waits for clearance that it needs none. Its
// own configuration still makes it a voter, and it accepts no entries that would
// correct that until its former peers respond. They may all have been replaced.
func (m *Membership) notifyDemoted(ctx context.Context, s raft.Server) error {
	h, err := m.Roster.Greet(ctx, string(s.Address))
	if err != nil || h.RaftID != string(s.ID) || !h.NeedsClearance {
		return nil //nolint:nilerr // it is down, and is asked again later
	}
	// Under the lock, the configuration of an established leader is committed. A deposed
	// leader would not know of a later promotion.
	m.Gate.Lock()
	servers, err := m.Replica.Servers()
	listed := slices.Contains(servers, s)
	if listed {
		err = m.checkQuorumWithout(ctx, servers, s.ID)
	}
	m.Gate.Unlock()
	if err != nil || !listed {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, peer.HelloTimeout)
	defer cancel()
	return m.Roster.Send(ctx, string(s.Address), peer.VerbAdmin, roster.Admin{Op: "demoted", ID: string(s.ID)})
}

// StillVotes reports whether this server is a voter although it is configured as a
// non-voter.
func (m *Membership) StillVotes() bool {
	if !m.NonVoter {
		return false
	}
	servers, err := m.Replica.Servers()
	return err == nil && slices.ContainsFunc(servers, func(s raft.Server) bool { return m.Replica.IsSelf(s) && s.Suffrage == raft.Voter })
}
