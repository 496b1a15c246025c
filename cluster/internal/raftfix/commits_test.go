package raftfix

import (
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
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
	want := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: 7, PrevLogTerm: term, LeaderCommitIndex: 7}
	if diff := cmp.Diff(want, args); diff != "" {
		t.Fatalf("the notice differs (-want +got):\n%s", diff)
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
			transport.sendCommitNotices(&f, to, &raft.AppendEntriesRequest{ProtocolVersion: raft.ProtocolVersionMax, Term: term}, 1)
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

// Another leader may have replaced the entries that the follower acknowledged in the earlier term.
func TestNoNoticeFromProgressOfEarlierTerm(t *testing.T) {
	var f Followers
	accepted := &raft.AppendEntriesResponse{Success: true}
	f.Answered("f", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 9, PrevLogTerm: 2}, accepted)
	f.Answered("f", &raft.AppendEntriesRequest{Term: 4}, accepted)
	if notice := f.beginNotice("f", 4, 8, 1); notice != nil {
		t.Errorf("got the notice %+v, want none", notice)
	}
	if got, ok := f.Of(4, "f"); !ok || got.Match != 0 {
		t.Errorf("Of(4) = %+v, %t; want a follower that matches nothing yet", got, ok)
	}
}

// A notice for an entry that a follower has not accepted could commit another leader's entry there.
func TestProgressCountsOnlyAcceptedEntriesOfTerm(t *testing.T) {
	var f Followers
	for _, step := range []struct {
		name       string
		term, last uint64
		accepted   bool
		want       uint64
	}{
		{"accepted entries", 4, 5, true, 5},
		{"rejected entries", 4, 9, false, 5},
		{"a late response of an earlier term", 3, 9, true, 5},
		{"a heartbeat", 4, 0, true, 5},
	} {
		f.Answered("f", &raft.AppendEntriesRequest{Term: step.term, PrevLogEntry: step.last}, &raft.AppendEntriesResponse{Success: step.accepted})
		if got, _ := f.Of(4, "f"); got.Match != step.want {
			t.Errorf("after %s: the follower matches up to %d, want %d", step.name, got.Match, step.want)
		}
	}
	if got, ok := f.Of(5, "f"); ok {
		t.Errorf("got the progress %+v in the next term, want none", got)
	}
}

func TestNoticeCommitsNoMoreThanLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, Hooks{Sends: func(uint64, raft.ServerID, raft.ServerAddress) bool { return true }})
		var f Followers
		f.Answered("f", entriesRequest(), &raft.AppendEntriesResponse{Success: true})
		p.leader.SendCommitIndex(&f, []raft.Server{{ID: "f", Address: "f:1"}, {ID: "silent"}}, 2, 4)
		want := &raft.AppendEntriesRequest{RPCHeader: header(), Term: 2, PrevLogEntry: 5, PrevLogTerm: 2, LeaderCommitIndex: 4}
		if diff := cmp.Diff(want, (<-p.follower.Consumer()).Command); diff != "" {
			t.Errorf("the notice differs (-want +got):\n%s", diff)
		}
	})
}
