package membership

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/internal/signal"
	"github.com/treenode/treenode/internal/sleep"
)

// The leader promotes every non-voter that has caught up and is not configured as a
// non-voter. Around that, it carries out what package replacement decides. Each
// demotion and promotion is an ordinary Raft configuration change, and a new leader
// continues after any of them.

const (
	// promoteInterval is how often the leader checks for members to promote.
	promoteInterval = 200 * time.Millisecond
	// maxPromotionLag is how many entries a member may be behind and still be
	// promoted. Catching up on that many costs less than an election.
	maxPromotionLag = 256
	// demoteAfter is how long a voter must be unreachable to count as lost.
	demoteAfter = time.Second
	// absenceSteps is in how many steps the time until a removal is recorded. A change
	// of leader loses at most one of them.
	absenceSteps = 144
)

// promoter holds the state of ReconcileMembers for one term.
type promoter struct {
	*Membership
	termStart time.Time
	// uncounted holds, for each replaced member, the start of the part of its absence
	// that is not in its record yet.
	uncounted map[raft.ServerID]time.Time
	// levelIndex holds, by level, an index at which the log had reached it.
	levelIndex map[int]uint64
	// listedIndex holds, by non-voter, an index at which the configuration listed it.
	listedIndex map[raft.ServerID]uint64
}

func newPromoter(m *Membership) promoter {
	return promoter{m, time.Now(), map[raft.ServerID]time.Time{}, map[int]uint64{}, map[raft.ServerID]uint64{}}
}

// ReconcileMembers promotes non-voters that have caught up, demotes unreachable voters that
// have successors, and removes replaced members that do not return.
// It runs while this node is the leader.
func (m *Membership) ReconcileMembers(ctx context.Context) {
	p := newPromoter(m)
	lastLogged := ""
	for range signal.Every(promoteInterval, ctx.Done()) {
		err := p.tend(ctx)
		switch {
		case err == nil:
			lastLogged = ""
		case ctx.Err() == nil && err.Error() != lastLogged:
			lastLogged = err.Error()
			m.Log.Warn("a membership change failed; will retry", "error", err)
		}
	}
}

// tend runs one round, and returns its first error. One member's error does not hold
// up the others.
func (p promoter) tend(ctx context.Context) error {
	firstErr := p.perform(ctx, replacement.Cluster.Tidy)
	c, err := p.observe()
	if err != nil {
		return err
	}
	for _, s := range c.Servers {
		firstErr = cmp.Or(firstErr, p.countAbsence(ctx, c, s))
		if s.Suffrage != raft.Voter && !slices.Contains(c.Lost, s.ID) { // otherwise a query would only delay the others
			firstErr = cmp.Or(firstErr, p.promote(ctx, s))
		}
	}
	firstErr = cmp.Or(firstErr, p.perform(ctx, replacement.Cluster.Replace))
	return cmp.Or(firstErr, p.perform(ctx, replacement.Cluster.Balance))
}

// silence returns how long a member has not responded to Raft, at most since the start
// of the term.
func (p promoter) silence(id raft.ServerID) time.Duration {
	if p.LastContact == nil || string(id) == p.Self {
		return 0
	}
	if at, heard := p.LastContact(id); heard {
		return time.Since(at)
	}
	return time.Since(p.termStart)
}

// hasResponded reports whether a member has responded to Raft in this term.
func (p promoter) hasResponded(id raft.ServerID) bool {
	if p.LastContact == nil || string(id) == p.Self {
		return true
	}
	_, heard := p.LastContact(id)
	return heard
}

// observe returns the members, their records, and which of them are lost or present.
func (p promoter) observe() (replacement.Cluster, error) {
	c, err := p.replacements()
	for _, s := range c.Servers {
		if p.silence(s.ID) >= demoteAfter {
			c.Lost = append(c.Lost, s.ID)
		} else if p.hasResponded(s.ID) {
			c.Present = append(c.Present, s.ID)
		}
	}
	slices.SortStableFunc(c.Lost, func(a, b raft.ServerID) int { return cmp.Compare(p.silence(b), p.silence(a)) })
	return c, err
}

// perform carries out the step that plan returns, if there is one.
func (p promoter) perform(ctx context.Context, plan func(replacement.Cluster) replacement.Step) error {
	c, err := p.observe()
	if err != nil {
		return err
	}
	if plan(c).IsZero() {
		return nil
	}
	var absent map[raft.ServerID]string
	if len(c.Lost) > 0 {
		absent = p.Roster.Absent(ctx, c.Servers, p.Replica.LastIndex())
	}
	p.Gate.Lock()
	defer p.Gate.Unlock()
	if c, err = p.observeConfirmed(absent); err != nil || ctx.Err() != nil {
		return err
	}
	return p.takeStep(ctx, c, plan(c))
}

// observeConfirmed is like observe, but a voter is lost only if it is also in absent.
// A voter that is merely slow to respond to Raft thus keeps its vote.
func (p promoter) observeConfirmed(absent map[raft.ServerID]string) (replacement.Cluster, error) {
	c, err := p.observe()
	for _, s := range c.Servers {
		if _, down := absent[s.ID]; s.Suffrage == raft.Voter && !down {
			c.Lost = slices.DeleteFunc(c.Lost, func(id raft.ServerID) bool { return id == s.ID })
		}
	}
	return c, err
}

// mayVote asks s whether it has caught up and is configured to vote.
func (p promoter) mayVote(ctx context.Context, s raft.Server) (bool, error) {
	if p.listedIndex[s.ID] == 0 {
		p.listedIndex[s.ID] = p.Replica.LastIndex()
	}
	h, err := p.Roster.Greet(ctx, string(s.Address))
	switch {
	case err != nil || h.RaftID != string(s.ID):
		return false, nil //nolint:nilerr // it is down, and is asked again later
	case h.NonVoter:
		return false, p.perform(ctx, func(c replacement.Cluster) replacement.Step { return c.ForNonVoter(s.ID) })
	case h.Last < p.listedIndex[s.ID]:
		// A server votes only once its own log lists it. If the next election needed its
		// vote, there would never be a leader to send it that entry.
		return false, nil
	}
	// The level may have been raised while a replaced member was away. A member that is only
	// configured to report a lower one shows that by applying the entries.
	level := p.Gate.Level()
	if p.levelIndex[level] == 0 {
		p.levelIndex[level] = p.Replica.CommitIndex()
	}
	readsLog := h.Level >= level || h.Applied >= p.levelIndex[level]
	return !h.NeedsClearance && readsLog && h.Applied > 0 && h.Applied+maxPromotionLag >= p.Replica.CommitIndex(), nil
}

func (p promoter) promote(ctx context.Context, s raft.Server) error {
	if ok, err := p.mayVote(ctx, s); !ok {
		return err
	}
	absent := p.awaitLostVoters(ctx)
	if len(absent) > 0 { // during the wait, s may have stopped or restarted as a non-voter
		if ok, err := p.mayVote(ctx, s); !ok {
			return err
		}
	}
	p.Gate.Lock()
	defer p.Gate.Unlock()
	// Meanwhile s may have failed, moved or been removed. AddVoter would add it again.
	c, err := p.observeConfirmed(absent)
	if err != nil || ctx.Err() != nil || !slices.Contains(c.Servers, s) || slices.Contains(c.Lost, s.ID) {
		return err
	}
	if err := p.takeStep(ctx, c, c.BeforePromotion(s.ID)); err != nil {
		return err
	}
	if err := p.Replica.AddVoter(s); err != nil {
		return err
	}
	p.Log.Info("promoted a member to voter", "server", s.ID)
	return nil
}

// awaitLostVoters returns the voters that are absent. If none of them has been silent
// for demoteAfter, as with a new leader, it waits for the rest of that time, so that
// the caller can tell whether one is lost.
func (p promoter) awaitLostVoters(ctx context.Context) map[raft.ServerID]string {
	servers, err := p.Replica.Servers()
	if err != nil {
		return nil
	}
	absent := p.Roster.Absent(ctx, servers, p.Replica.LastIndex())
	if len(absent) == 0 {
		return nil
	}
	longest := time.Duration(0)
	for id := range absent {
		longest = max(longest, p.silence(id))
	}
	sleep.For(ctx, demoteAfter-longest)
	return absent
}

// countAbsence adds to the recorded absence of a replaced member, and removes the member
// once that reaches RemoveAfter. It counts only time that this leader has seen pass, so
// neither a clock step nor a shutdown brings the removal closer.
func (p promoter) countAbsence(ctx context.Context, c replacement.Cluster, s raft.Server) error {
	since, counting := p.uncounted[s.ID]
	r := c.Records[string(s.ID)]
	switch {
	case !c.IsRemovable(s.ID) || p.RemoveAfter <= 0:
		delete(p.uncounted, s.ID)
		return nil
	case !counting:
		p.uncounted[s.ID] = time.Now()
		return nil
	case time.Since(since) < p.RemoveAfter/absenceSteps:
		return nil
	}
	elapsed := time.Since(since)
	p.uncounted[s.ID] = time.Now()
	h, err := p.Roster.Greet(ctx, string(s.Address))
	responded := err == nil && h.RaftID == string(s.ID)
	if p.silence(s.ID) < elapsed || responded {
		r.Absent = 0 // it was there, although it could not be promoted
		return p.updateRecord(s.ID, r)
	}
	r.Absent += elapsed.Truncate(time.Millisecond)
	if r.Absent >= p.RemoveAfter {
		p.Log.Warn("removing a replaced member that has not returned", "server", s.ID, "absent", r.Absent)
		return p.removeMember(ctx, string(s.ID))
	}
	return p.updateRecord(s.ID, r)
}
