package quorum

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
)

// changingLeader is a leader whose role may change during a read.
type changingLeader struct {
	fakeCluster
	nonVoter    raft.ServerID
	unconfirmed bool
	// These take effect when the commit index is read.
	stepsDown, entersNextTerm, leadsAgain bool
	indexRead                             bool
}

func (l *changingLeader) Leads() *replica.Term {
	if l.unconfirmed {
		return nil
	}
	if l.leadsAgain && l.indexRead {
		return &replica.Term{Number: leaderTerm.Number + 2}
	}
	return leaderTerm
}

func (l *changingLeader) CommitIndex() uint64 {
	l.indexRead = true
	return l.fakeCluster.CommitIndex()
}

func (l *changingLeader) State() raft.RaftState {
	if l.stepsDown && l.indexRead {
		return raft.Follower
	}
	return raft.Leader
}

func (l *changingLeader) CurrentTerm() uint64 {
	if l.entersNextTerm && l.indexRead {
		return leaderTerm.Number + 1
	}
	return leaderTerm.Number
}

func (l *changingLeader) Servers() ([]raft.Server, error) {
	servers, err := l.fakeCluster.Servers()
	for i, s := range servers {
		if s.ID == l.nonVoter {
			servers[i].Suffrage = raft.Nonvoter
		}
	}
	return servers, err
}

func request(term uint64, id string) []byte { return append(EncodeIndex(term), id...) }

// notNode2 treats every caller as authenticated, except in the name of node 2.
func notNode2(_ context.Context, nodeID string) *peer.Error {
	if nodeID == "2" {
		return &peer.Error{Code: peer.CodeRefused}
	}
	return nil
}

func TestFollowerConfirmsItsOwnRead(t *testing.T) {
	for _, c := range []struct {
		name    string
		members int
		leader  changingLeader
		body    []byte
		want    bool
	}{
		{"three voters", 3, changingLeader{}, request(2, "1"), true},
		{"two voters", 2, changingLeader{}, request(2, "1"), true},
		{"three voters and a non-voter", 4, changingLeader{nonVoter: "3"}, request(2, "1"), true},
		{"an earlier term", 3, changingLeader{}, request(1, "1"), true},
		{"a later term", 3, changingLeader{}, request(3, "1"), false},
		{"four voters", 4, changingLeader{}, request(2, "1"), false},
		{"from a non-voter", 3, changingLeader{nonVoter: "1"}, request(2, "1"), false},
		{"to a demoted leader", 3, changingLeader{nonVoter: "0"}, request(2, "1"), false},
		{"from another server of the node", 3, changingLeader{}, request(2, "1@old"), false},
		{"in the leader's name", 3, changingLeader{}, request(2, "0"), false},
		{"in another node's name", 3, changingLeader{}, request(2, "2"), false},
		{"no body", 3, changingLeader{}, nil, false},
		{"a short body", 3, changingLeader{}, []byte{0, 2}, false},
		{"before the term's first commit", 3, changingLeader{unconfirmed: true}, request(2, "1"), false},
		{"the leader is elected again", 3, changingLeader{leadsAgain: true}, request(2, "1"), false},
		{"the leader steps down", 3, changingLeader{stepsDown: true}, request(2, "1"), false},
		{"the leader enters a later term", 3, changingLeader{entersNextTerm: true}, request(2, "1"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.leader.fakeCluster = make(fakeCluster, c.members) // no query gets a response
			q := New(&c.leader, &c.leader)
			q.Identify("0", nil, notNode2)
			resp, err := q.HandleReadIndex(t.Context(), c.body)
			if got := err == nil && bytes.Equal(resp, EncodeIndex(7)); got != c.want {
				t.Errorf("%s: HandleReadIndex() = %v, %v; want an index: %v", c.name, resp, err, c.want)
			}
			time.Sleep(time.Hour) // virtual; queries outlive their callers
		})
	}
}

func TestFollowerConfirmsNoOtherCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakeCluster{2, 0, 0}
		q := New(c, c)
		q.Identify("0", nil, notNode2)
		servers, _ := c.Servers()
		for name, call := range map[string]func() error{
			"ConfirmedIndex": func() error { _, err := q.ConfirmedIndex(t.Context()); return err },
			"Confirm":        func() error { return q.Confirm(t.Context()) },
			"ConfirmWithout": func() error { return q.ConfirmWithout(t.Context(), leaderTerm, servers, "2") },
		} {
			done := make(chan error)
			go func() { done <- call() }()
			synctest.Wait()
			if _, err := q.HandleReadIndex(t.Context(), request(2, "1")); err != nil {
				t.Error(err)
			}
			if <-done == nil {
				t.Errorf("%s succeeded without a response to its queries, want an error", name)
			}
		}
		time.Sleep(time.Hour) // virtual; queries outlive their callers
	})
}

func TestOnlySeatedFollowerSendsItsTerm(t *testing.T) {
	q, seated := New(fakeCluster{}, nil), make(chan struct{})
	q.Identify("1", seated, notNode2)
	if got := q.readRequest(); got != nil {
		t.Errorf("the request before clearance is %q, want none", got)
	}
	close(seated)
	if got, want := string(q.readRequest()), "\x00\x00\x00\x00\x00\x00\x00\x021"; got != want {
		t.Errorf("the request is %q, want %q", got, want)
	}
}
