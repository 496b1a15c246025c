package raftfix

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A follower gets each commit notice once, only when it has the entry, and only in
// the leader's term.
func TestCommitNoticeSentOnce(t *testing.T) {
	const n2, term = raft.ServerID("n2"), 5
	var f Followers
	has := func(index, commit uint64) (needsNotice bool) {
		args := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: index - 1, PrevLogTerm: 4, LeaderCommitIndex: commit,
			Entries: []*raft.Log{{Index: index, Term: term}}}
		return f.Answered(n2, args, &raft.AppendEntriesResponse{Success: true})
	}
	if f.beginNotice(n2, term, 7) != nil {
		t.Error("told before it was heard of")
	}
	if has(6, 5); f.beginNotice(n2, term, 7) != nil {
		t.Error("told of an entry that it has not got")
	}
	if !has(7, 5) {
		t.Error("not due when it got the entry")
	}
	if f.beginNotice(n2, term-1, 7) != nil {
		t.Error("told by the leader of another term")
	}
	args := f.beginNotice(n2, term, 7)
	if args == nil || args.Term != term || args.PrevLogEntry != 7 || args.PrevLogTerm != term || args.LeaderCommitIndex != 7 {
		t.Fatalf("told by %+v", args)
	}
	if has(8, 6); f.beginNotice(n2, term, 8) != nil {
		t.Error("two messages at a time")
	}
	if args = f.nextNotice(n2, term); args == nil || args.LeaderCommitIndex != 8 {
		t.Fatalf("then told by %+v", args)
	}
	f.Answered(n2, args, &raft.AppendEntriesResponse{Success: true})
	if again := f.nextNotice(n2, term); again != nil {
		t.Errorf("told again by %+v", again)
	}
	if again := f.beginNotice(n2, term, 8); again != nil {
		t.Errorf("told again by %+v", again)
	}
}
