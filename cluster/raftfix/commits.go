package raftfix

import "github.com/hashicorp/raft"

// TellCommitted sends the commit index to the followers that have all entries up to
// index but do not know yet that they are committed. Raft itself does so only with
// the next entry or after its CommitTimeout, and readers on a follower wait until
// then. TellCommitted does not wait for responses.
//
// The notice is an ordinary AppendEntries request without entries. It refers to the
// last entry that the follower acknowledged, so it is safe whenever it arrives.
func (t Transport) TellCommitted(f *Followers, servers []raft.Server, term, index uint64) {
	for _, s := range servers {
		if args := f.beginNotice(s.ID, term, index); args != nil {
			go t.sendCommitNotices(f, s, args)
		}
	}
}

func (t Transport) sendCommitNotices(f *Followers, s raft.Server, args *raft.AppendEntriesRequest) {
	for ; args != nil; args = f.nextNotice(s.ID, args.Term) {
		if t.hasResigned(args.Term) {
			continue // a notice would count as contact with the leader
		}
		var resp raft.AppendEntriesResponse
		// Ignore errors: Raft soon repeats the commit index, and detects a failed
		// follower itself.
		if t.NetworkTransport.AppendEntries(s.ID, t.hooks.target(s.ID, s.Address), args, &resp) == nil {
			f.Answered(s.ID, args, &resp)
		}
	}
}

// beginNotice returns the request that tells a follower the commit index. It
// returns nil if there is nothing to send, or if a notice is in flight, in which
// case this one follows it.
func (f *Followers) beginNotice(id raft.ServerID, term, index uint64) *raft.AppendEntriesRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	known, ok := f.byID[id]
	if !ok || f.term != term {
		return nil
	}
	known.pendingCommit = max(known.pendingCommit, index)
	f.byID[id] = known
	if known.notifying {
		return nil
	}
	return f.noticeLocked(id)
}

// nextNotice returns the request to send after the previous notice has completed,
// or nil.
func (f *Followers) nextNotice(id raft.ServerID, term uint64) *raft.AppendEntriesRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.term != term {
		return nil
	}
	return f.noticeLocked(id)
}

// noticeLocked builds the pending notice, if any, so that it is sent only once. The
// caller must hold f.mu.
func (f *Followers) noticeLocked(id raft.ServerID) *raft.AppendEntriesRequest {
	known := f.byID[id]
	index := known.pendingCommit
	known.notifying = known.needsNotice()
	if known.notifying {
		known.pendingCommit = 0
	}
	f.byID[id] = known
	if !known.notifying {
		return nil
	}
	return &raft.AppendEntriesRequest{
		RPCHeader: known.header, Term: f.term,
		PrevLogEntry: known.Match, PrevLogTerm: known.matchTerm, LeaderCommitIndex: index,
	}
}

// needsNotice reports whether a commit index is pending for which the follower has
// all entries.
func (f Follower) needsNotice() bool {
	return f.pendingCommit > f.knownCommit && f.pendingCommit <= f.Match
}
