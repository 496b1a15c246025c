package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
)

// fakeCluster lists the term that each server reports; 0 means no response. The
// first server is the leader, in term 2.
type fakeCluster []uint64

var leaderTerm = &replica.Term{Number: 2}

func (fakeCluster) Leads() *replica.Term                 { return leaderTerm }
func (fakeCluster) Leader() (addr string, self, ok bool) { return "0", true, true }
func (fakeCluster) LeaderChanged() <-chan struct{}       { return nil }
func (fakeCluster) State() raft.RaftState                { return raft.Leader }
func (fakeCluster) CurrentTerm() uint64                  { return leaderTerm.Number }
func (fakeCluster) CommitIndex() uint64                  { return 7 }
func (fakeCluster) IsSelf(s raft.Server) bool            { return s.ID == "0" }
func (fakeCluster) Usable() error                        { return nil }

func (v fakeCluster) Servers() (servers []raft.Server, _ error) {
	for i := range v {
		servers = append(servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: raft.ServerAddress(fmt.Sprint(i))})
	}
	return servers, nil
}

func (v fakeCluster) Call(ctx context.Context, addr string, _ peer.Verb, _ []byte) ([]byte, error) {
	if term := v[addr[0]-'0']; term != 0 {
		return EncodeIndex(term), nil
	}
	<-ctx.Done()
	return nil, errors.New("silent")
}

func (fakeCluster) UntilReplaced(ctx context.Context, _ string) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

// A leader returns its commit index only while a majority follows it.
func TestIndexNeedsAMajority(t *testing.T) {
	for _, c := range []struct {
		terms                      fakeCluster
		majority, majorityWithout1 bool // whether there is a majority, and one without server 1
	}{
		{fakeCluster{2}, true, true},
		{fakeCluster{2, 2}, true, false},
		{fakeCluster{2, 0}, false, false},
		{fakeCluster{2, 2, 0}, true, false},
		{fakeCluster{2, 1, 3}, true, false},
		{fakeCluster{2, 3, 3}, false, false},
		{fakeCluster{2, 0, 2}, true, true},
		{fakeCluster{2, 0, 0}, false, false},
		{fakeCluster{2, 0, 2, 0}, false, false},
		{fakeCluster{2, 2, 2, 0}, true, false},
		{fakeCluster{2, 2, 0, 0, 0}, false, false},
		{fakeCluster{2, 2, 0, 2, 0}, true, false},
		{fakeCluster{2, 0, 2, 2, 0}, true, true},
	} {
		t.Run(fmt.Sprint([]uint64(c.terms)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New(c.terms, c.terms)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				index, err := q.Index(ctx)
				if (err == nil) != c.majority {
					t.Errorf("Index() error = %v; want success: %t", err, c.majority)
				}
				if err == nil && index != 7 {
					t.Errorf("Index() = %d, want 7", index)
				}
				ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				servers, _ := c.terms.Servers()
				if err := q.ConfirmWithout(ctx, leaderTerm, servers, "1"); (err == nil) != c.majorityWithout1 {
					t.Errorf("without server 1: %v", err)
				}
				time.Sleep(time.Hour) // virtual; shared rounds outlive their callers until they time out
			})
		})
	}
}

func TestOnlyCurrentLeaderConfirms(t *testing.T) {
	for _, c := range []struct {
		name   string
		leader changingLeader
		want   bool
	}{
		{"nothing changes", changingLeader{}, true},
		{"before the term's first commit", changingLeader{unconfirmed: true}, false},
		{"the leader steps down", changingLeader{stepsDown: true}, false},
		{"the leader enters a later term", changingLeader{entersNextTerm: true}, false},
		{"the leader is elected again", changingLeader{leadsAgain: true}, false},
		{"the follower has no vote", changingLeader{nonVoter: "1"}, false},
		{"the leader has no vote", changingLeader{nonVoter: "0"}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.leader.fakeCluster = fakeCluster{2, 2, 3}
			q := New(&c.leader, &c.leader)
			servers, _ := q.Servers()
			got := map[string]error{}
			_, got["ConfirmedIndex"] = q.ConfirmedIndex(t.Context())
			c.leader.indexRead = false
			got["Confirm"] = q.Confirm(t.Context())
			got["ConfirmWithout"] = q.ConfirmWithout(t.Context(), leaderTerm, servers, "2")
			for call, err := range got {
				if (err == nil) != c.want {
					t.Errorf("%s: %s() = %v; want success: %t", c.name, call, err, c.want)
				}
			}
		})
	}
}

func TestWithoutExcludesByNodeOrRaftID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakeCluster{2, 2}
		servers := []raft.Server{{ID: "0", Address: "0"}, {ID: "1@a", Address: "1"}}
		for excluded, want := range map[string]bool{"0": false, "1": false, "1@a": false, "1@old": true} {
			if err := New(c, c).ConfirmWithout(t.Context(), leaderTerm, servers, excluded); (err == nil) != want {
				t.Errorf("ConfirmWithout(%s) = %v; want success: %t", excluded, err, want)
			}
		}
	})
}

func TestFollowsNeedsResponseWithNoLaterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for term, want := range map[uint64]bool{0: false, 1: true, 2: true, 3: false} {
			c := fakeCluster{2, term}
			if got := New(c, c).Follows(2, raft.Server{ID: "1", Address: "1"}); got != want {
				t.Errorf("Follows(2) of a server in term %d = %t, want %t", term, got, want)
			}
		}
	})
}

// scriptedPeers responds to every call with respond.
type scriptedPeers struct {
	fakeCluster
	respond func(body []byte) ([]byte, error)
}

func (p scriptedPeers) Call(_ context.Context, _ string, _ peer.Verb, body []byte) ([]byte, error) {
	return p.respond(body)
}

// Another server may have taken over a voter's address, and rejects a query that names the voter.
func TestTermQueryNamesItsServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got string
		q := New(fakeCluster{}, scriptedPeers{respond: func(body []byte) ([]byte, error) {
			got = string(body)
			return EncodeIndex(2), nil
		}})
		q.Follows(2, raft.Server{ID: "1@a"})
		if got != "1@a" {
			t.Errorf("the query names %q, want 1@a", got)
		}
	})
}

func TestConfirmationIsNotReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakeCluster{2, 2}
		q := New(c, c)
		if _, err := q.Index(t.Context()); err != nil {
			t.Fatal(err)
		}
		c[1] = 3
		wantNoIndex(t, "a deposed leader", q)
	})
}

func wantNoIndex(t *testing.T, name string, q *Quorum) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if index, err := q.Index(ctx); errs.CodeIn(err) != errs.NoLeader {
		t.Errorf("%s: Index() = %d, %v; want the code %s", name, index, err, errs.NoLeader)
	}
}

// leaderless is a follower that knows no leader.
type leaderless struct{ distantFollower }

func (*leaderless) Leader() (addr string, self, ok bool) { return "", false, false }

func TestFollowerNeverUsesItsOwnIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := new(distantFollower)
		responding := func(resp []byte, err error) Others {
			return scriptedPeers{respond: func([]byte) ([]byte, error) { return resp, err }}
		}
		wantNoIndex(t, "no leader", New(new(leaderless), follower))
		wantNoIndex(t, "an unreachable leader", New(follower, responding(nil, net.ErrClosed)))
		wantNoIndex(t, "an empty response", New(follower, responding(nil, nil)))
		if resp, err := New(follower, follower).ConfirmedIndex(t.Context()); err == nil {
			t.Errorf("ConfirmedIndex() on a follower = %v, want an error", resp)
		}
	})
}

func TestReadOutlastsElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		q := New(new(distantFollower), scriptedPeers{respond: func([]byte) ([]byte, error) {
			if time.Since(start) < time.Second {
				return nil, replica.ErrNotLeader
			}
			return EncodeIndex(9), nil
		}})
		if index, err := q.Index(t.Context()); index != 9 || err != nil {
			t.Errorf("Index() = %d, %v; want the new leader's index, 9", index, err)
		}
	})
}
