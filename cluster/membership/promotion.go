package membership

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// If machines are replaced one by one, the old ones must stop counting towards the
// majority. So a member that is about to be promoted takes the vote of a voter that
// is unreachable: the leader demotes that voter first. These are two ordinary Raft
// configuration changes, and a new leader continues after either of them. At most
// one voter is demoted for each promotion, so a failure alone changes nothing.
//
// A demoted member is promoted again when it returns, like any other non-voter. If
// it stays away, it is removed. A node that is configured as a non-voter never is,
// and a member that is down cannot be asked which kind it is. The demotion is
// therefore recorded in the state, as a join token that admits nobody: every
// version can store that, so it also works during an upgrade.

const (
	// promoteInterval is how often the leader checks for members to promote.
	promoteInterval = 200 * time.Millisecond
	// maxPromotionLag is how many entries a member may be behind and still be
	// promoted. Catching up on that many costs less than an election.
	maxPromotionLag = 256
	// demoteAfter is how long a voter must be unreachable to lose its vote.
	demoteAfter = time.Second
	// removeAfter is how long a demoted member may stay unreachable.
	removeAfter = 24 * time.Hour
	// removalGrace is how long a new leader waits before it removes a member, in
	// case the whole site is just starting.
	removalGrace = 5 * time.Minute

	// demotionPrefix, followed by a Raft ID, is the ID of a demotion record.
	demotionPrefix = "demoted-"
	// demotionTTL is long enough for a record to outlast any shutdown of the cluster.
	demotionTTL = 10 * 365 * 24 * time.Hour
)

// promoter holds the state of TendMembers for one term.
type promoter struct {
	*Membership
	termStart time.Time
}

// TendMembers promotes non-voters that have caught up, in place of unreachable
// voters if there are any, and removes demoted members that do not return. It runs
// while this node is the leader.
func (m *Membership) TendMembers(ctx context.Context) {
	p := promoter{m, time.Now()}
	m.pollMembers(ctx, promoteInterval, func(s raft.Server, _ []raft.Server) {
		switch {
		case m.Replica.IsSelf(s): // once per round
			p.dropObsoleteRecords(ctx)
		case s.Suffrage == raft.Voter:
		case p.silence(s) < demoteAfter: // otherwise a query would only delay the others
			p.promote(ctx, s)
		case p.isAbandoned(s):
			m.Log.Warn("removing a demoted member that has been unreachable for a day", "server", s.ID)
			if err := m.removeMember(ctx, string(s.ID)); err != nil {
				m.Log.Warn("a member could not be removed yet", "server", s.ID, "error", err)
			}
		}
	})
}

// silence returns how long s has not responded to Raft, at most since the start of
// the term.
func (p promoter) silence(s raft.Server) time.Duration {
	if p.LastContact == nil {
		return 0
	}
	if at, heard := p.LastContact(s.ID); heard {
		return time.Since(at)
	}
	return time.Since(p.termStart)
}

// mayVote asks s whether it has caught up and is configured to vote.
func (p promoter) mayVote(ctx context.Context, s raft.Server) bool {
	h, err := p.Roster.Greet(ctx, string(s.Address))
	switch {
	case err != nil || h.RaftID != string(s.ID):
		return false
	case h.NonVoter:
		p.dropRecord(ctx, demotionPrefix+string(s.ID)) // from now on it may be away for any time
		return false
	}
	return !h.Unseated && h.Applied > 0 && h.Applied+maxPromotionLag >= p.Replica.CommitIndex()
}

func (p promoter) promote(ctx context.Context, s raft.Server) {
	if !p.mayVote(ctx, s) {
		return
	}
	lost, found := p.findLostVoter(ctx)
	if found && !p.mayVote(ctx, s) { // during the wait, s may have stopped or restarted as a non-voter
		return
	}
	p.Gate.Lock()
	defer p.Gate.Unlock()
	// Meanwhile s may have failed, moved or been removed. AddVoter would add it again.
	servers, err := p.Replica.Servers()
	if err != nil || ctx.Err() != nil || !slices.Contains(servers, s) || p.silence(s) >= demoteAfter {
		return
	}
	if found && slices.Contains(servers, lost) && p.silence(lost) >= demoteAfter {
		if err := p.demoteLost(ctx, lost, servers); err != nil {
			p.Log.Warn("an unreachable voter could not be demoted yet", "server", lost.ID, "error", err)
			return
		}
		p.Log.Warn("demoted an unreachable voter; it votes again if it returns within a day", "server", lost.ID, "successor", s.ID)
	}
	if err := p.Replica.AddVoter(s); err != nil {
		p.Log.Warn("a member could not be promoted yet", "server", s.ID, "error", err)
		return
	}
	p.Log.Info("promoted a member to voter", "server", s.ID)
}

// findLostVoter returns the absent voter that has been silent longest. If that is
// less than demoteAfter, as it always is for a new leader, it waits for the rest of
// that time, so that the caller can tell whether the voter is lost.
func (p promoter) findLostVoter(ctx context.Context) (lost raft.Server, found bool) {
	servers, err := p.Replica.Servers()
	if err != nil {
		return lost, false
	}
	absent := p.Roster.Absent(ctx, servers, p.Replica.LastIndex())
	for _, s := range servers {
		if _, down := absent[s.ID]; down && (!found || p.silence(s) > p.silence(lost)) {
			lost, found = s, true
		}
	}
	if found {
		select {
		case <-time.After(demoteAfter - p.silence(lost)):
		case <-ctx.Done():
		}
	}
	return lost, found
}

// demoteLost records the demotion of a voter and performs it. The caller must hold
// the gate's lock.
func (p promoter) demoteLost(ctx context.Context, lost raft.Server, servers []raft.Server) error {
	term := p.Replica.Leads()
	if term == nil {
		return replica.ErrNotLeader
	}
	// Raft counts a configuration before it is committed. Without this check, a leader
	// that is cut off could shrink the majority until it needs nobody else.
	if err := p.Quorum.Without(ctx, term, servers, string(lost.ID)); err != nil {
		return err
	}
	record := fsm.JoinToken{ID: demotionPrefix + string(lost.ID)}
	_, err := rand.Read(record.Hash[:]) // a hash with no known secret
	if err == nil {
		_, err = p.proposeJoinToken(ctx, joinTokenRequest{Op: fsm.JoinTokenMake, Token: record, Life: demotionTTL})
	}
	if err != nil { // keeping a majority matters more
		p.Log.Warn("a demoted member will not be removed automatically", "server", lost.ID, "reason", err)
	}
	return p.Replica.DemoteVoter(lost.ID)
}

// isAbandoned reports whether s was demoted and has been unreachable for removeAfter.
func (p promoter) isAbandoned(s raft.Server) bool {
	record, demoted := p.Replica.View().JoinToken(demotionPrefix + string(s.ID))
	now, err := p.Roster.Stamp()
	if !demoted || err != nil || now < record.Made+tree.Time(removeAfter.Microseconds()) {
		return false
	}
	if _, heard := p.LastContact(s.ID); heard {
		return p.silence(s) >= removeAfter
	}
	return p.silence(s) >= removalGrace
}

// dropObsoleteRecords deletes the demotion records of servers that vote again or
// have been removed, by whichever leader.
func (p promoter) dropObsoleteRecords(ctx context.Context) {
	for _, record := range p.Replica.View().JoinTokens() {
		id, isDemotion := strings.CutPrefix(record.ID, demotionPrefix)
		if !isDemotion {
			continue
		}
		s, _, err := p.Replica.LookUp(id)
		if errs.CodeIn(err) == errs.MemberNotFound || err == nil && s.Suffrage == raft.Voter {
			p.dropRecord(ctx, record.ID)
		}
	}
}

func (p promoter) dropRecord(ctx context.Context, id string) {
	if _, found := p.Replica.View().JoinToken(id); !found {
		return
	}
	p.Gate.Lock()
	defer p.Gate.Unlock()
	if _, err := p.proposeJoinToken(ctx, joinTokenRequest{Op: fsm.JoinTokenRevoke, Token: fsm.JoinToken{ID: id}}); err != nil {
		p.Log.Debug("a demotion record could not be deleted yet", "record", id, "error", err)
	}
}
