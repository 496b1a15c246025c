package raftfix

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A slowStore takes as many flushes for each write as the real store.
type slowStore struct {
	*raft.InmemStore
	flush *atomic.Int64
}

func (s slowStore) StoreLogs(logs []*raft.Log) error {
	time.Sleep(time.Duration(s.flush.Load()))
	return s.InmemStore.StoreLogs(logs)
}

func (s slowStore) Set(key, value []byte) error {
	time.Sleep(2 * time.Duration(s.flush.Load()))
	return s.InmemStore.Set(key, value)
}

func (s slowStore) SetUint64(key []byte, value uint64) error {
	time.Sleep(2 * time.Duration(s.flush.Load()))
	return s.InmemStore.SetUint64(key, value)
}

func (c *group) follows(term uint64, s raft.Server) bool {
	if !c.started.Load() || c.partitioned.Load() {
		return false
	}
	r := c.servers[slices.Index(groupAddresses, string(s.Address))]
	return r.State() != raft.Shutdown && r.CurrentTerm() <= term
}

// awaitSuccessor returns how long it takes until another server than old is the leader.
func (c *group) awaitSuccessor(t *testing.T, old int) time.Duration {
	start := time.Now()
	for c.leader() < 0 || c.leader() == old {
		if time.Since(start) > 2*time.Minute {
			t.Fatal("got no new leader within two minutes, want one")
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(start)
}

// wantMedianAtMost runs trial on new clusters, until the median of all trials is known to be within limit.
func wantMedianAtMost(t *testing.T, limit time.Duration, size int, trial func(*testing.T, *group) time.Duration) {
	t.Helper()
	var results []time.Duration
	for range trials {
		synctest.Test(t, func(t *testing.T) { results = append(results, trial(t, newGroup(t, size))) })
		slices.Sort(results)
		if len(results) > trials/2 && results[trials/2] <= limit {
			return
		}
	}
	t.Errorf("the elections took %v, want a median of at most %v", results, limit)
}

func TestElectionTimeout(t *testing.T) {
	for _, c := range []struct {
		flush           time.Duration
		leaderlessTerms uint64
		want            time.Duration
	}{
		{0, 0, time.Second}, {0, 2, 4 * time.Second}, {0, 100, 16 * time.Second},
		{time.Second / 2, 0, 8 * time.Second}, {time.Hour, 0, 16 * time.Second},
	} {
		if got := electionTimeout(time.Second, c.flush, c.leaderlessTerms); got != c.want {
			t.Errorf("electionTimeout(1s, %v, %d) = %v, want %v", c.flush, c.leaderlessTerms, got, c.want)
		}
	}
}

func TestSlowDisksElect(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		size               int
		flush, known, want time.Duration
	}{
		{3, 100 * ms, 100 * ms, 2 * time.Second},
		{3, 300 * ms, 300 * ms, 5 * time.Second},
		{3, 500 * ms, 500 * ms, 8 * time.Second},
		{5, 300 * ms, 300 * ms, 7 * time.Second},
		{3, 300 * ms, 0, 30 * time.Second},
	} {
		t.Run(fmt.Sprintf("%d voters, flush %v, expected %v", tc.size, tc.flush, tc.known), func(t *testing.T) {
			wantMedianAtMost(t, tc.want, tc.size, func(t *testing.T, c *group) time.Duration {
				c.flush.Store(int64(tc.flush))
				c.knownFlush.Store(int64(tc.known))
				c.write(t)
				time.Sleep(time.Second)
				old := c.leader()
				c.kill[old]()
				took := c.awaitSuccessor(t, old)
				leader := c.servers[c.leader()]
				term := leader.CurrentTerm()
				time.Sleep(20 * tc.flush)
				if leader.CurrentTerm() != term {
					return time.Hour // a late candidate has deposed the winner
				}
				return took
			})
		})
	}
}

// Only one follower can win, and it may ask before the other has missed the leader.
func TestDeniedPreVoteIsRepeated(t *testing.T) {
	for range trials {
		synctest.Test(t, func(t *testing.T) {
			c := newGroup(t, 3)
			c.knownFlush.Store(int64(time.Second))
			time.Sleep(time.Second)
			old := c.leader()
			c.isolate((old + 1) % 3)
			c.write(t)
			c.isolate(old)
			c.partitioned.Store(false)
			c.transports[old].Resign(c.servers[old].CurrentTerm())
			if got, want := c.awaitSuccessor(t, old), 5*heartbeatTimeout; got > want {
				t.Errorf("the election took %v, want at most %v", got, want)
			}
		})
	}
}

func TestSlowDisksKeepLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		leader := c.servers[c.leader()]
		want := leader.CurrentTerm()
		c.flush.Store(int64(2 * time.Second))
		for range 10 {
			c.write(t)
		}
		if got := leader.CurrentTerm(); got != want {
			t.Errorf("got term %d, want %d", got, want)
		}
	})
}

func TestResign(t *testing.T) {
	wantMedianAtMost(t, time.Second, 3, func(t *testing.T, c *group) time.Duration {
		old := c.leader()
		c.transports[old].Resign(c.servers[old].CurrentTerm())
		if err := c.servers[old].Apply([]byte("x"), 0).Error(); !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("a write after the resignation: got %v, want %v", err, raft.ErrLeadershipLost)
		}
		took := c.awaitSuccessor(t, old)
		c.write(t)
		return took
	})
}

// The leader has the longest log, so it would win if it campaigned while the others are still voting.
func TestResignedLeaderWaitsInLaterTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		old := c.leader()
		term := c.servers[old].CurrentTerm()
		c.transports[old].Resign(term)
		voter := groupAddresses[(old+1)%3]
		start := time.Now()
		request := &raft.RequestPreVoteRequest{ProtocolVersion: raft.ProtocolVersionMax, Term: term + 2}
		if err := c.transports[old].RequestPreVote(raft.ServerID(voter[:1]), raft.ServerAddress(voter), request, new(raft.RequestPreVoteResponse)); err != nil {
			t.Fatal(err)
		}
		if got := time.Since(start); got < resignedDelay { // virtual time
			t.Errorf("got a response to the pre-vote after %v, want a delay of %v", got, resignedDelay)
		}
	})
}

func TestResignEndsSnapshotsOfItsTerm(t *testing.T) {
	transport := Transport{leadership: new(leadership)}
	transport.Resign(2)
	for term, want := range map[uint64]error{2: errResigned, 3: nil} {
		_, err := snapshotReader{strings.NewReader("x"), transport, term}.Read(make([]byte, 1))
		if !errors.Is(err, want) {
			t.Errorf("term %d: got %v, want %v", term, err, want)
		}
	}
}

// A leader that has become the only voter never steps down, and must be able to add members again.
func TestResignationExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := Transport{leadership: new(leadership)}
		transport.Resign(2)
		time.Sleep(maxResignation)
		if err := transport.checkMaySend(2); err != nil {
			t.Errorf("checkMaySend() = %v, want nil", err)
		}
	})
}

func TestIsolatedFollowerKeepsItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		follower := (c.leader() + 1) % 3
		want := c.servers[follower].CurrentTerm()
		c.isolate(follower)
		time.Sleep(10 * time.Second)
		if got := c.servers[follower].CurrentTerm(); got != want {
			t.Errorf("got term %d, want %d: the follower would depose the leader when it returns", got, want)
		}
	})
}

// A leader accepts no commands for an election timeout if a transfer fails.
func TestOnlyFollowersExtendElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		for _, flush := range []time.Duration{100 * time.Millisecond, 0} {
			c.knownFlush.Store(int64(flush))
			time.Sleep(2 * heartbeatTimeout)
			for i, server := range c.servers {
				want := max(heartbeatTimeout, flushesPerElection*flush)
				if i == c.leader() {
					want = heartbeatTimeout
				}
				if got := server.ReloadableConfig().ElectionTimeout; got != want {
					t.Errorf("a %s with flushes of %v: got the timeout %v, want %v", server.State(), flush, got, want)
				}
			}
		}
	})
}

// The voter was probably storing a vote, and a second candidate would spoil that election.
func TestLatePreVoteDoesNotCount(t *testing.T) {
	for delay, want := range map[time.Duration]bool{0: true, 2 * heartbeatTimeout: false} {
		synctest.Test(t, func(t *testing.T) {
			p, c := newPair(t, Hooks{}), newGroup(t, 1)
			p.leader.failover.election.Store(c.transports[0].failover.election.Load())
			var resp raft.RequestPreVoteResponse
			result := inBackground(func() error { return p.leader.RequestPreVote("f", "f:1", &raft.RequestPreVoteRequest{Term: 9}, &resp) })
			rpc := <-p.follower.Consumer()
			time.Sleep(delay)
			rpc.Respond(&raft.RequestPreVoteResponse{Term: 9, Granted: true}, nil)
			must(t, <-result)
			if resp.Granted != want {
				t.Errorf("a pre-vote after %v: granted = %t, want %t", delay, resp.Granted, want)
			}
		})
	}
}

// With more than three voters, others may still be storing their votes.
func TestVoterDelaysItsOwnCampaign(t *testing.T) {
	for size, want := range map[int]bool{3: false, 5: true} {
		synctest.Test(t, func(t *testing.T) {
			c := newGroup(t, size)
			c.knownFlush.Store(int64(time.Second))
			voter := (c.leader() + 1) % size
			c.isolate(voter)
			time.Sleep(4 * heartbeatTimeout)
			transport := c.transports[voter]
			election := transport.failover.election.Load()
			if got := transport.campaignDelay(election); got != 0 {
				t.Errorf("%d voters: got a delay of %v without a vote, want none", size, got)
			}
			transport.leadership.log.(*store).mayVote()
			if got := transport.campaignDelay(election); (got > 0) != want {
				t.Errorf("%d voters: got a delay of %v after a vote; want one: %t", size, got, want)
			}
		})
	}
}

// A repeated pre-vote must not add a second candidate to an election that has begun in the meantime.
func TestRepeatedPreVoteNeedsUnusedTerm(t *testing.T) {
	for name, c := range map[string]struct {
		// How far the requested term is ahead of each server's own.
		aheadOfCandidate, aheadOfVoter uint64
		want                           bool
	}{
		"nobody has reached the term":  {1, 1, true},
		"the voter has reached it":     {1, 0, false},
		"the candidate has reached it": {0, 1, false},
	} {
		runVirtual(t, name, func(t *testing.T) {
			var term uint64
			p := newPair(t, Hooks{Follows: func(asked uint64, _ raft.Server) bool { return term-c.aheadOfVoter <= asked }})
			g := newGroup(t, 3)
			g.knownFlush.Store(int64(time.Second))
			candidate := (g.leader() + 1) % 3
			g.isolate(candidate)
			time.Sleep(4 * heartbeatTimeout)
			term = g.servers[candidate].CurrentTerm() + c.aheadOfCandidate
			p.leader.failover.election.Store(g.transports[candidate].failover.election.Load())
			go func() {
				for repeated := false; ; repeated = true {
					select {
					case rpc := <-p.follower.Consumer():
						rpc.Respond(&raft.RequestPreVoteResponse{Term: term, Granted: repeated}, nil)
					case <-t.Context().Done():
						return
					}
				}
			}()
			var resp raft.RequestPreVoteResponse
			must(t, p.leader.RequestPreVote("f", "f:1", &raft.RequestPreVoteRequest{Term: term}, &resp))
			if resp.Granted != c.want {
				t.Errorf("granted = %t, want %t", resp.Granted, c.want)
			}
		})
	}
}
