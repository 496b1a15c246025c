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

	"github.com/treenode/treenode/internal/slowtest"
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

// medianOfTrials runs trial on new clusters, and returns the median of its results.
func medianOfTrials(t *testing.T, size int, trial func(*testing.T, *group) time.Duration) time.Duration {
	var results []time.Duration
	for range trials {
		synctest.Test(t, func(t *testing.T) { results = append(results, trial(t, newGroup(t, size))) })
	}
	slices.Sort(results)
	t.Log(results)
	return results[trials/2]
}

func TestSlowDisksElect(t *testing.T) {
	slowtest.Skip(t)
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
			got := medianOfTrials(t, tc.size, func(t *testing.T, c *group) time.Duration {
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
			if got > tc.want {
				t.Errorf("the median election took %v, want at most %v", got, tc.want)
			}
		})
	}
}

// Only one follower can win, and it may ask before the other has missed the leader.
func TestDeniedPreVoteIsRepeated(t *testing.T) {
	slowtest.Skip(t)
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
	slowtest.Skip(t)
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
	slowtest.Skip(t)
	got := medianOfTrials(t, 3, func(t *testing.T, c *group) time.Duration {
		old := c.leader()
		c.transports[old].Resign(c.servers[old].CurrentTerm())
		if err := c.servers[old].Apply([]byte("x"), 0).Error(); !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("a write after the resignation: got %v, want %v", err, raft.ErrLeadershipLost)
		}
		took := c.awaitSuccessor(t, old)
		c.write(t)
		return took
	})
	if got > time.Second {
		t.Errorf("the median election took %v, want at most a second", got)
	}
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
		request := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term + 2}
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
