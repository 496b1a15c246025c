package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/fsm"
)

// removalTimeout limits the retries of a removal whose response was lost. It is
// long enough for an election.
const removalTimeout = 2 * peer.ChangeTimeout

// RemoveMember removes a server, given its Raft ID or node ID, and tells it to
// stop.
func (m *Membership) RemoveMember(ctx context.Context, id string) error {
	return m.retryUntilLeader(ctx, func() error { return m.removeWithRetry(ctx, id) })
}

// removeWithRetry removes a server, and retries if the response was lost.
func (m *Membership) removeWithRetry(ctx context.Context, id string) error {
	s, _, lookupErr := m.Replica.LookUp(id)
	err := m.removeMember(ctx, id)
	if lookupErr != nil || errs.CodeIn(err) != errs.OutcomeUnknown {
		return err
	}
	// A leader that removes itself stops, possibly before it responds. The next
	// leader either has the removal in its log or performs it on the retry.
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return err
		case <-m.Replica.Stopped():
			if m.Replica.IsSelf(s) && errors.Is(m.Replica.Failure(), replica.ErrRemoved) {
				return nil // this node learned of its own removal before the response arrived
			}
			return err
		case <-time.After(promoteInterval):
		}
		retryErr := m.removeMember(ctx, string(s.ID))
		if retryErr == nil || errs.CodeIn(retryErr) == errs.MemberNotFound {
			return nil
		}
	}
}

func (m *Membership) removeMember(ctx context.Context, id string) error {
	if forwarded, err := m.forwardToLeader(ctx, peer.VerbAdmin, roster.Admin{Op: "remove", ID: id}); forwarded {
		return err
	}
	m.Gate.Lock()
	defer m.Gate.Unlock()
	s, _, err := m.Replica.LookUp(id)
	if err != nil {
		return err
	}
	if s.Suffrage == raft.Voter {
		if err := m.checkMajorityWithout(ctx, s.ID); err != nil {
			return err
		}
	}
	m.Log.Info("removing a member", "server", s.ID)
	for _, token := range m.readmittingTokens(s) {
		if err := m.revokeExemption(token); err != nil {
			return err
		}
	}
	c, err := m.replacements()
	if err != nil {
		return err
	}
	if err := m.takeStep(ctx, c, c.BeforeRemoval(s.ID)); err != nil {
		return err
	}
	if err := m.Replica.RemoveServer(s.ID); err != nil {
		return err
	}
	if string(s.ID) != m.Self {
		// The caller may stop another node as soon as it has the response.
		if err := m.restoreVote(ctx); err != nil {
			m.Log.Warn("cannot give a demoted member its vote back yet; will retry", "error", err)
		}
		// The server may never see its removal in the log. If this notification
		// fails, it keeps campaigning, and pre-vote keeps it from disrupting the
		// cluster.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peer.HelloTimeout)
		defer cancel()
		if err := m.Roster.Send(ctx, string(s.Address), peer.VerbAdmin, roster.Admin{Op: "removed", ID: string(s.ID)}); err != nil {
			m.Log.Warn("cannot notify the removed server", "server", s.ID, "error", err)
		}
	}
	return nil
}

// readmittingTokens returns the IDs of the exemptions and tokens with which s could join again after its removal.
//
// A server that has not received the entry that adds it still asks to join, and its own token would admit it again.
// If the cluster requires no tokens, it cannot be told from a new node, and is admitted like any other.
func (m *Membership) readmittingTokens(s raft.Server) []string {
	ids := []string{fsm.FoundersID, fsm.ReturnID(peer.NodeOf(string(s.ID)))}
	for _, t := range m.Replica.View().JoinTokens() {
		if s.Suffrage != raft.Voter && t.UsedBy == string(s.ID) && !replacement.IsRecord(t.ID) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// confirmDispensable serves a node with a corrupt directory. It returns nil if the
// cluster can continue without that server's data: the leader has every committed
// entry, and a majority of all voters, not counting that server, follows it. That
// majority then holds everything the corrupt copy did, and none of the server's
// votes is needed or could elect a leader that lacks those entries.
func (m *Membership) confirmDispensable(ctx context.Context, id string) error {
	if forwarded, err := m.forwardToLeader(ctx, peer.VerbAdmin, roster.Admin{Op: "spare", ID: id}); forwarded {
		return err
	}
	servers, err := m.Replica.Servers()
	if err != nil {
		return err
	}
	return m.checkQuorumWithout(ctx, servers, raft.ServerID(id))
}

// LeftOut reports whether this node has seen a configuration from which it was
// removed.
func (m *Membership) LeftOut() bool {
	servers, err := m.Replica.Servers()
	return err == nil && len(servers) > 0 && !m.Joining() && !slices.ContainsFunc(servers, m.Replica.IsSelf)
}
