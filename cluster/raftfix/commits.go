package raftfix

import "github.com/hashicorp/raft"

// TellCommitted sends the commit index to the followers that have all entries up to
// index but do not know yet that they are committed. Raft itself does so only with
// the next entry or after its CommitTimeout, and readers on a follower wait until
// then. TellCommitted does not wait for responses.
//
// The notice is an ordinary AppendEntries request without entries. It refers to the
// last entry that the follower acknowledged, so it is safe whenever it arrives.
//
// A follower gets one notice at a time. If commits are frequent, entries carry the index.
func (t Transport) TellCommitted(f *Followers, servers []raft.Server, term, index uint64) {
	for _, s := range servers {
		if args := f.beginNotice(s.ID, term, index); args != nil {
			go t.sendCommitNotices(f, s, args)
		}
	}
}

// sendCommitNotices sends args, and then any notice that has waited for it. A notice
// that fails stays pending, and Followers.Answered reports it at the next response.
func (t Transport) sendCommitNotices(f *Followers, s raft.Server, args *raft.AppendEntriesRequest) {
	for ; args != nil; args = f.beginNotice(s.ID, args.Term, 0) {
		accepted := t.sendCommitNotice(f, s, args)
		f.endNotice(s.ID, args.Term)
		if !accepted {
			return
		}
	}
}

func (t Transport) sendCommitNotice(f *Followers, s raft.Server, args *raft.AppendEntriesRequest) (accepted bool) {
	if t.hasResigned(args.Term) {
		return false // a notice would count as contact with the leader
	}
	var resp raft.AppendEntriesResponse
	if err := t.NetworkTransport.AppendEntries(s.ID, t.hooks.target(s.ID, s.Address), args, &resp); err != nil {
		return false // Raft detects a failed follower itself
	}
	f.Answered(s.ID, args, &resp)
	return resp.Success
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
	if !known.needsNotice() {
		return nil
	}
	known.notifying = true
	f.byID[id] = known
	return &raft.AppendEntriesRequest{
		RPCHeader: known.header, Term: term,
		PrevLogEntry: known.Match, PrevLogTerm: known.matchTerm, LeaderCommitIndex: known.pendingCommit,
	}
}

// endNotice records that the request from beginNotice is no longer in flight.
func (f *Followers) endNotice(id raft.ServerID, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known, ok := f.byID[id]; ok && f.term == term {
		known.notifying = false
		f.byID[id] = known
	}
}

// needsNotice reports whether a commit index is pending for which the follower has
// all entries, and no notice is in flight.
func (f Follower) needsNotice() bool {
	return !f.notifying && f.pendingCommit > f.knownCommit && f.pendingCommit <= f.Match
}
