package replica

import (
	"math"
	"slices"

	"github.com/hashicorp/raft"
)

// A leader sends a new server the entry that adds it before that entry is committed. If the next leader
// replaces the entry, nobody sends the server anything again. It then looks just like a server that missed
// both the commit and its own removal. Only the committed log tells the two apart.

// JoinEntry returns the index and term of the entry that adds this server, if that may be uncommitted.
// Otherwise it returns zeros. It may read the whole log since the newest snapshot.
func (r *Replica) JoinEntry() (index, term uint64, err error) {
	latest, err := r.configurationAt(math.MaxUint64)
	if err != nil || latest.term == 0 || !slices.ContainsFunc(latest.Servers, r.IsSelf) {
		return 0, 0, err
	}
	// Raft commits one configuration before it writes the next.
	previous, err := r.configurationAt(latest.index - 1)
	if err != nil || slices.ContainsFunc(previous.Servers, r.IsSelf) {
		return 0, 0, err
	}
	return latest.index, latest.term, nil
}

// IsJoinUndone reports whether the entry that added a server has been replaced, and so can never be committed.
// index and term are what JoinEntry returned on that server, which must be absent from the current configuration.
//
// The result depends only on committed entries, so it is correct even on a leader that has been deposed.
// It is false if the committed entries do not show what became of the entry.
func (r *Replica) IsJoinUndone(index, term uint64) bool {
	committed := r.raft.CommitIndex()
	var l raft.Log
	if r.store.GetLog(min(index, committed), &l) == nil {
		return l.Term > term || (l.Index == index && l.Term != term)
	}
	// A snapshot has replaced the entry. A removal would have made a later configuration.
	latest, err := r.ConfigurationIndex()
	return err == nil && latest <= index && index <= committed
}
