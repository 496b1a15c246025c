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
	// Present lists the members that do. A new leader has members in neither list.
	Present []raft.ServerID
	Now     tree.Time
}

// Update is a new record for a server. The zero Record deletes the old one.
type Update struct {
	Server raft.ServerID
	Record Record
}

// Step is one change: first the updates are stored in order, then the votes change. Every
// part leaves a valid state, from which the next leader's steps continue.
type Step struct {
	Updates []Update
	// Demote is a voter that loses its vote, and Restore a non-voter that gets it back.
	// At most one of them is set.
	Demote, Restore raft.ServerID
}

// IsZero reports whether there is nothing to do.
func (s Step) IsZero() bool { return len(s.Updates) == 0 && s.Demote == "" && s.Restore == "" }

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

// size returns the number of members that are meant to vote: without the Replaced ones, and
// with their successors.
func (c Cluster) size() (n int) {
	for _, s := range c.Servers {
		state := c.record(s.ID).State
		if state != Replaced && (s.Suffrage == raft.Voter || state == Demoted || len(c.predecessors(s.ID)) > 0) {
			n++
		}
	}
	return n
}

// replacedVoters returns the Replaced members that vote.
func (c Cluster) replacedVoters() (ids []raft.ServerID) {
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && c.record(s.ID).State == Replaced {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// firstLost returns the member among ids that has been lost longest, or "".
func (c Cluster) firstLost(ids []raft.ServerID) raft.ServerID {
	for _, id := range c.Lost {
		if slices.Contains(ids, id) {
			return id
		}
	}
	return ""
}

// replaceable returns the lost members that are meant to vote, and have no successor.
func (c Cluster) replaceable() (ids []raft.ServerID) {
	for _, id := range c.Lost {
		state := c.record(id).State
		if state == Demoted || (state != Replaced && c.votes(id)) {
			ids = append(ids, id)
		}
	}
	return ids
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

// BeforePromotion returns the step that precedes the promotion of a non-voter. If the
// promotion would make the voters an even number, a Replaced one gives up its vote first, so
// that no majority depends on the promoted member.
func (c Cluster) BeforePromotion(id raft.ServerID) Step {
	s := c.placeNewcomer(id)
	if c.voters()%2 == 0 {
		return s
	}
	replaced := c.replacedVoters()
	for _, u := range s.Updates {
		if u.Record.State == Replaced && c.votes(u.Server) {
			replaced = append(replaced, u.Server)
		}
	}
	s.Demote = c.firstLost(replaced)
	return s
}

// placeNewcomer returns the records for a newcomer, which fills a vacancy, or else replaces
// one lost member. A returning member replaces nobody, and neither does a node that already
// has a predecessor, such as its own earlier directory.
func (c Cluster) placeNewcomer(id raft.ServerID) (s Step) {
	if c.record(id).LostVote() || len(c.predecessors(id)) > 0 {
		return s
	}
	replaced := Record{State: Replaced, Successor: string(id), Joined: c.Now}
	vacancies, lost, size := c.vacancies(), c.replaceable(), c.size()
	switch {
	case len(vacancies) > 0 && size%2 == 0:
		s.set(vacancies[0], replaced)
	case len(lost) > 0:
		s.set(lost[0], replaced)
	case size >= minVoters && size%2 == 1: // otherwise it completes the cluster
		s.set(id, Record{State: Surplus, Joined: c.Now})
	}
	return s
}

// Replace returns the step that makes a Surplus voter the successor of a lost member.
func (c Cluster) Replace() (s Step) {
	lost, surplus := c.replaceable(), c.surplus()
	if len(lost) == 0 || len(surplus) == 0 || c.size()%2 == 1 {
		return s
	}
	successor := surplus[0]
	s.set(lost[0], Record{State: Replaced, Successor: string(successor), Joined: c.record(successor).Joined})
	s.set(successor, Record{})
	return s
}

// Balance returns the next change of a vote on the way to an odd number of voters, of which
// at most one is Replaced.
func (c Cluster) Balance() Step {
	replaced, even := c.replacedVoters(), c.voters()%2 == 0
	if len(replaced) > 1 || (len(replaced) == 1 && even) {
		return Step{Demote: c.firstLost(replaced)}
	}
	if !even {
		return Step{}
	}
	var demoted []raft.ServerID
	for _, s := range c.Servers {
		if s.Suffrage != raft.Voter && c.record(s.ID).LostVote() {
			demoted = append(demoted, s.ID)
		}
	}
	if len(demoted) == 0 {
		return Step{}
	}
	// A member without a successor is the likeliest to return, and then the one that left last.
	return Step{Restore: slices.MinFunc(demoted, func(a, b raft.ServerID) int {
		x, y := c.record(a), c.record(b)
		return cmp.Or(cmp.Compare(x.State, y.State), cmp.Compare(y.Since, x.Since))
	})}
}

// isSurplus reports whether a Surplus record still applies.
func (c Cluster) isSurplus(id raft.ServerID) bool {
	if c.Now-c.record(id).Joined >= pendingFor {
		return false
	}
	if c.votes(id) {
		return c.size()%2 == 0
	}
	return c.has(id, raft.Nonvoter) && !c.isLost(id) // its promotion is under way
}

// Tidy returns the step that deletes the records that no longer apply.
func (c Cluster) Tidy() (s Step) {
	for _, server := range slices.Sorted(maps.Keys(c.Records)) {
		id, r := raft.ServerID(server), c.Records[server]
		successor, expired := raft.ServerID(r.Successor), c.Now-r.Since >= pendingFor
		switch {
		case r.State == Surplus && c.isSurplus(id):
		case r.LostVote() && c.has(id, raft.Nonvoter), slices.Contains(c.vacancies(), id):
		case r.State == Replaced && c.votes(id) && !slices.Contains(c.Present, id):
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
	case c.size()%2 == 1:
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
	isMember := c.votes(id) || c.has(id, raft.Nonvoter)
	return r.State == Replaced && isMember && (!c.has(successor, raft.Nonvoter) || c.record(successor).LostVote())
}
