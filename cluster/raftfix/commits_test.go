package raftfix

import (
	"testing"
	"testing/synctest"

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
	if f.beginNotice(n2, term, 7, 1) != nil {
		t.Error("told before it was heard of")
	}
	if has(6, 5); f.beginNotice(n2, term, 7, 1) != nil {
		t.Error("told of an entry that it has not got")
	}
	if !has(7, 5) {
		t.Error("not due when it got the entry")
	}
	if f.beginNotice(n2, term-1, 7, 1) != nil {
		t.Error("told by the leader of another term")
	}
	args := f.beginNotice(n2, term, 7, 1)
	if args == nil || args.Term != term || args.PrevLogEntry != 7 || args.PrevLogTerm != term || args.LeaderCommitIndex != 7 {
		t.Fatalf("told by %+v", args)
	}
	if has(8, 6); f.beginNotice(n2, term, 8, 1) != nil {
		t.Error("two messages at a time")
	}
	f.endNotice(n2, args)
	if args = f.beginNotice(n2, term, 0, 1); args == nil || args.LeaderCommitIndex != 8 {
		t.Fatalf("then told by %+v", args)
	}
	f.Answered(n2, args, &raft.AppendEntriesResponse{Success: true})
	f.endNotice(n2, args)
	if again := f.beginNotice(n2, term, 0, 1); again != nil {
		t.Errorf("told again by %+v", again)
	}
	if again := f.beginNotice(n2, term, 8, 1); again != nil {
		t.Errorf("told again by %+v", again)
	}
}

func TestCommitNoticesOverlapAndFailedOnesAreRepeated(t *testing.T) {
	const n2, term = raft.ServerID("n2"), 5
	var f Followers
	respond := func() (needsNotice bool) {
		return f.Answered(n2, &raft.AppendEntriesRequest{Term: term, PrevLogEntry: 100, PrevLogTerm: term}, &raft.AppendEntriesResponse{Success: true})
	}
	respond()
	var sent []*raft.AppendEntriesRequest
	for index := range uint64(21) {
		if args := f.beginNotice(n2, term, index, maxNotices); args != nil {
			sent = append(sent, args)
		}
	}
	if len(sent) != maxNotices {
		t.Fatalf("%d notices are in flight, want %d", len(sent), maxNotices)
	}
	for _, args := range sent {
		f.endNotice(n2, args)
	}
	for attempt := range 2 {
		due, args := respond(), f.beginNotice(n2, term, 0, maxNotices)
		if !due || args == nil || args.LeaderCommitIndex != 20 {
			t.Fatalf("attempt %d: due is %v, and the notice %+v; want one of index 20", attempt, due, args)
		}
		if again := f.beginNotice(n2, term, 20, maxNotices); again != nil {
			t.Errorf("got %+v while the same notice is in flight, want none", again)
		}
		f.endNotice(n2, args)
	}
}

func TestOnlyActiveLeaderSendsCommitNotices(t *testing.T) {
	for _, state := range []string{"leading", "resigned", "deposed"} {
		synctest.Test(t, func(t *testing.T) {
			c := newGroup(t, 3)
			c.write(t)
			leader, transport := c.servers[c.leader()], c.transports[c.leader()]
			to := leader.GetConfiguration().Configuration().Servers[(c.leader()+1)%3]
			term := leader.CurrentTerm()
			transport.hooks.Sends = func(uint64, raft.ServerID, raft.ServerAddress) bool { return state != "deposed" }
			if state == "resigned" {
				transport.Resign(term)
			}
			var f Followers
			transport.sendCommitNotices(&f, to, &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, 1)
			if _, responded := f.Of(term, to.ID); responded != (state == "leading") {
				t.Errorf("%s: the follower responded: %v, want %v", state, responded, !responded)
			}
		})
	}
}

// A resignation can expire within its term.
func TestResignationKeepsCommitNoticePending(t *testing.T) {
	const n2, term = raft.ServerID("n2"), 5
	var f Followers
	f.Answered(n2, &raft.AppendEntriesRequest{Term: term, PrevLogEntry: 7}, &raft.AppendEntriesResponse{Success: true})
	transport := Transport{leadership: new(leadership)}
	transport.Resign(term)
	transport.sendCommitNotices(&f, raft.Server{ID: n2}, f.beginNotice(n2, term, 7, 1), 1)
	if args := f.beginNotice(n2, term, 0, 1); args == nil || args.LeaderCommitIndex != 7 {
		t.Errorf("the next notice is %+v, want one of index 7", args)
	}
}
