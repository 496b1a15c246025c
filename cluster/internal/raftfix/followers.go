package raftfix

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Followers tracks the progress of a leader's followers. hashicorp/raft does not
// expose it, so it is derived from the responses that pass through the transport;
// call Answered from Hooks.Answered. The zero value is ready to use.
type Followers struct {
	mu   sync.Mutex
	term uint64
	byID map[raft.ServerID]Follower
}

// Follower is a leader's view of one follower.
type Follower struct {
	Match         uint64    // the last entry known to match the leader's log
	Contact       time.Time // time of its last response
	matchTerm     uint64    // the term of entry Match
	knownCommit   uint64    // the commit index that it has received
	pendingCommit uint64    // the commit index to send to it
	sentCommit    uint64    // the commit index of the latest notice, while that is in flight
	notices       int       // notices in flight; see SendCommitIndex
	header        raft.RPCHeader
}

// Answered records a follower's response, ignoring those of older terms. It reports
// whether the follower now has the entries for a pending commit notice.
func (f *Followers) Answered(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (needsNotice bool) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if args.Term < f.term {
		return false
	}
	if args.Term > f.term || f.byID == nil {
		f.term, f.byID = args.Term, make(map[raft.ServerID]Follower)
	}
	known := f.byID[id]
	known.Contact, known.header = now, args.RPCHeader
	if resp.Success {
		known.knownCommit = max(known.knownCommit, args.LeaderCommitIndex)
		if last, term := lastEntry(args); last > known.Match {
			known.Match, known.matchTerm = last, term
		}
	}
	f.byID[id] = known
	return known.needsNotice()
}

// lastEntry returns the index and term of the last entry that a follower has after
// accepting args.
func lastEntry(args *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(args.Entries); n > 0 {
		return args.Entries[n-1].Index, args.Entries[n-1].Term
	}
	return args.PrevLogEntry, args.PrevLogTerm
}

// Of returns a follower's progress in the given term.
func (f *Followers) Of(term uint64, id raft.ServerID) (Follower, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known, ok := f.byID[id]
	return known, ok && f.term == term
}
