package replacement

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/fsm/tree"
)

// minVoters is the smallest number of voters that survives a failure.
const minVoters = 3

// pendingFor is how long one half of a replacement waits for the other. It is measured
// in cluster time, because an early end only means that nobody is removed.
const pendingFor = tree.Time(24 * time.Hour / time.Microsecond)

// Cluster is what a leader knows of the members.
type Cluster struct {
	Servers []raft.Server
	Records Records
	// Lost lists the members that do not respond, the longest silent first.
	Lost []raft.ServerID
	Now  tree.Time
}

// Update is a new record for a server. The zero Record deletes the old one.
type Update struct {
	Server raft.ServerID
	Record Record
}

// Step is one change: first the updates are stored in order, then the voters in Demote
// lose their votes. If a step is interrupted, the next leader's steps complete or undo it.
type Step struct {
	Updates []Update
	Demote  []raft.ServerID
}

// IsZero reports whether there is nothing to do.
func (s Step) IsZero() bool { return len(s.Updates) == 0 && len(s.Demote) == 0 }

func (s *Step) set(server raft.ServerID, r Record) { s.Updates = append(s.Updates, Update{server, r}) }

func (c Cluster) record(id raft.ServerID) Record { return c.Records[string(id)] }

func (c Cluster) isLost(id raft.ServerID) bool { return slices.Contains(c.Lost, id) }

func (c Cluster) has(id raft.ServerID, suffrage raft.ServerSuffrage) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == suffrage })
}

func (c Cluster) votes(id raft.ServerID) bool { return c.has(id, raft.Voter) }

func (c Cluster) voters() (n int) {
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			n++
		}
	}
	return n
}

// surplus returns the Surplus voters that respond, the oldest first.
func (c Cluster) surplus() (ids []raft.ServerID) {
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && c.record(s.ID).State == Surplus && !c.isLost(s.ID) {
			ids = append(ids, s.ID)
		}
	}
	slices.SortStableFunc(ids, func(a, b raft.ServerID) int { return cmp.Compare(c.record(a).Joined, c.record(b).Joined) })
	return ids
}

// predecessors returns the servers that id has replaced.
func (c Cluster) predecessors(id raft.ServerID) (ids []raft.ServerID) {
	for _, server := range slices.Sorted(maps.Keys(c.Records)) {
		if c.Records[server].Successor == string(id) {
			ids = append(ids, raft.ServerID(server))
		}
	}
	return ids
}

// vacancies returns the voters that were removed recently, and have no successor yet.
func (c Cluster) vacancies() (ids []raft.ServerID) {
	for _, server := range slices.Sorted(maps.Keys(c.Records)) {
		id, r := raft.ServerID(server), c.Records[server]
		if r.State == Demoted && !c.votes(id) && !c.has(id, raft.Nonvoter) && c.Now-r.Since < pendingFor {
			ids = append(ids, id)
		}
	}
	return ids
}

// BeforePromotion returns the step that precedes the promotion of a non-voter. A newcomer
// fills a vacancy, or else replaces one lost member. A returning member replaces nobody, and neither does a node
// that already has a predecessor, such as its own earlier directory.
func (c Cluster) BeforePromotion(id raft.ServerID) (s Step) {
	if c.record(id).LostVote() || len(c.predecessors(id)) > 0 {
		return s
	}
	replaced := Record{State: Replaced, Successor: string(id), Joined: c.Now}
	if vacancies := c.vacancies(); len(vacancies) > 0 {
		s.set(vacancies[0], replaced)
		return s
	}
	if i := slices.IndexFunc(c.Lost, c.votes); i >= 0 {
		return Step{Updates: []Update{{c.Lost[i], replaced}}, Demote: []raft.ServerID{c.Lost[i]}}
	}
	if i := slices.IndexFunc(c.Lost, func(lost raft.ServerID) bool { return c.record(lost).State == Demoted }); i >= 0 {
		s.set(c.Lost[i], replaced)
	} else if n := c.voters(); n >= minVoters && (n%2 == 1 || len(c.surplus()) > 0) {
		s.set(id, Record{State: Surplus, Joined: c.Now}) // otherwise it completes the cluster
	}
	return s
}

// Shrink returns the step that demotes lost voters without a promotion. It always leaves
// an odd number of at least three voters, so the cluster survives no fewer failures than
// before. Two voters are demoted at once only if both have successors.
func (c Cluster) Shrink() (s Step) {
	lost := slices.DeleteFunc(slices.Clone(c.Lost), func(id raft.ServerID) bool { return !c.votes(id) })
	surplus, voters := c.surplus(), c.voters()
	count := 1 + voters%2
	if len(lost) < count || voters-count < minVoters {
		return s
	}
	for _, id := range lost[:count] {
		own := c.record(id)
		// A newcomer that fails is not replaced by an earlier one.
		i := slices.IndexFunc(surplus, func(other raft.ServerID) bool { return own.State != Surplus || c.record(other).Joined > own.Joined })
		switch {
		case i >= 0:
			s.set(id, Record{State: Replaced, Successor: string(surplus[i]), Joined: c.record(surplus[i]).Joined})
			s.set(surplus[i], Record{})
			surplus = slices.Delete(surplus, i, i+1)
		case count > 1:
			return Step{}
		default:
			s.set(id, Record{State: Demoted})
		}
		s.Demote = append(s.Demote, id)
	}
	return s
}

// Tidy returns the step that deletes the records that no longer apply.
func (c Cluster) Tidy() (s Step) {
	for _, server := range slices.Sorted(maps.Keys(c.Records)) {
		id, r := raft.ServerID(server), c.Records[server]
		successor, expired := raft.ServerID(r.Successor), c.Now-r.Since >= pendingFor
		switch {
		case r.State == Surplus && c.Now-r.Joined < pendingFor && (c.votes(id) || c.has(id, raft.Nonvoter) && !c.isLost(id)):
		case r.LostVote() && c.has(id, raft.Nonvoter), slices.Contains(c.vacancies(), id):
		case r.State == Replaced && c.votes(id): // it has returned, so its successor has replaced nobody
			if c.votes(successor) && c.record(successor).State == None {
				s.set(successor, Record{State: Surplus, Joined: r.Joined})
			}
			s.set(id, Record{})
		case successor != "" && !c.votes(successor) && !c.record(successor).LostVote() && !expired: // removed, and needed by BeforePromotion
		default:
			s.set(id, Record{})
		}
	}
	return s
}

// BeforeRemoval returns the step that precedes the removal of a server, other than in
// favor of a new one. Tidy deletes the server's own record afterwards.
func (c Cluster) BeforeRemoval(id raft.ServerID) (s Step) {
	own, surplus := c.record(id), c.surplus()
	if own.State == Replaced {
		return s
	}
	switch s = c.releasePredecessors(id); {
	case !s.IsZero() || !c.votes(id) || own.State == Surplus:
	case len(surplus) > 0:
		s.set(surplus[0], Record{}) // the operator has completed that replacement
	case c.voters()%2 == 1:
		s.set(id, Record{State: Demoted}) // an even number remains, so the next newcomer is probably meant for this place
	default:
		for _, vacancy := range c.vacancies() { // the cluster has shrunk
			s.set(vacancy, Record{})
		}
	}
	return s
}

// ForNonVoter returns the step for a member that turns out to be configured as a non-voter.
// It may be away for any time, and is nobody's successor.
func (c Cluster) ForNonVoter(id raft.ServerID) Step {
	s := c.releasePredecessors(id)
	if c.record(id).State != None {
		s.set(id, Record{})
	}
	return s
}

func (c Cluster) releasePredecessors(id raft.ServerID) (s Step) {
	for _, old := range c.predecessors(id) {
		s.set(old, Record{State: Demoted})
	}
	return s
}

// IsRemovable reports whether a server's absence counts towards its removal: it is
// Replaced, and its successor is not still waiting for its first promotion.
func (c Cluster) IsRemovable(id raft.ServerID) bool {
	r := c.record(id)
	successor := raft.ServerID(r.Successor)
	return r.State == Replaced && c.has(id, raft.Nonvoter) && (!c.has(successor, raft.Nonvoter) || c.record(successor).LostVote())
}
