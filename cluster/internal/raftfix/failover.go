package raftfix

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Raft looks at its heartbeat timeout at random intervals, and so notices it up to two timeouts late. That delay
// protects a leader that is merely slow. It is useless if the leader's port refuses connections, so this file
// then makes Raft look on time. The timeout itself and pre-vote still decide whether there is an election.

const (
	// turnsPerTimeout divides the heartbeat timeout into turns. Each voter looks one turn after the previous
	// one, because two simultaneous candidates would split the vote.
	turnsPerTimeout = 10
	// probesPerTimeout divides the heartbeat timeout into the time limit for connecting to the leader.
	probesPerTimeout = 4
)

// failover is what a Transport needs to replace a dead leader quickly.
type failover struct {
	stream raft.StreamLayer
	// campaign is the latest that this server has started because the leader was dead, or nil.
	campaign atomic.Pointer[campaign]
	// election is nil until Raft has started.
	election atomic.Pointer[electionTimer]
}

// A campaign says for how long, and how often, a denied pre-vote is repeated.
type campaign struct {
	ends     time.Time
	interval time.Duration
}

// watchLeader makes r notice on time that its leader is dead, and adjusts its election timeout.
// It returns nil when the server stops.
func (t Transport) watchLeader(r *raft.Raft, self raft.ServerID) error {
	timeout := r.ReloadableConfig().HeartbeatTimeout
	turnLength := timeout / turnsPerTimeout
	election := &electionTimer{raft: r, configured: r.ReloadableConfig().ElectionTimeout, ledTerm: r.CurrentTerm()}
	t.failover.election.Store(election)
	for delay := timeout; t.sleep(delay) && r.State() != raft.Shutdown; {
		delay = timeout
		if err := election.adjust(t.hooks.Flush); err != nil {
			return fmt.Errorf("cannot change the election timeout: %w", err)
		}
		addr, leader := r.LeaderWithID()
		voters := votersExcept(r, leader)
		turn := slices.Index(voters, self)
		if leader == "" || turn < 0 {
			continue
		}
		due := r.LastContact().Add(timeout + time.Duration(turn)*turnLength)
		if left := time.Until(due); left > 0 {
			delay = min(left, timeout) // the turn may be earlier under the next leader
			continue
		}
		if !t.refusesConnections(leader, addr, timeout/probesPerTimeout) {
			continue
		}
		t.failover.campaign.Store(&campaign{ends: time.Now().Add(timeout), interval: time.Duration(len(voters)) * turnLength})
		if err := checkHeartbeatTimeout(r); err != nil {
			return fmt.Errorf("cannot make Raft check its heartbeat timeout: %w", err)
		}
	}
	return nil
}

// votersExcept returns the other voters, in an order on which all servers agree.
func votersExcept(r *raft.Raft, leader raft.ServerID) (voters []raft.ServerID) {
	for _, s := range r.GetConfiguration().Configuration().Servers { // this future is always complete
		if s.Suffrage == raft.Voter && s.ID != leader {
			voters = append(voters, s.ID)
		}
	}
	return voters
}

// refusesConnections reports whether a server's machine responds that nothing listens on the server's port.
func (t Transport) refusesConnections(id raft.ServerID, addr raft.ServerAddress, timeout time.Duration) bool {
	conn, err := t.failover.stream.Dial(t.hooks.target(id, addr), timeout)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// checkHeartbeatTimeout makes a follower check its heartbeat timeout now. Raft has no call for that, but does it
// whenever the timeout shrinks. So this adds a nanosecond, and takes it back. No other goroutine may reload r's configuration.
func checkHeartbeatTimeout(r *raft.Raft) error {
	usual := r.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++ // it must not be the shorter one
	if err := r.ReloadConfig(longer); err != nil {
		return err
	}
	return r.ReloadConfig(usual)
}

// awaitNextTurn reports whether a denied pre-vote is worth repeating, and if so waits until all other voters have had
// their turn. Until its turn, a voter denies every pre-vote. If only an early candidate has the longest log, no later one
// can win, and Raft would wait for an election timeout.
func (t Transport) awaitNextTurn() bool {
	c := t.failover.campaign.Load()
	return c != nil && time.Until(c.ends) > c.interval && t.sleep(c.interval)
}

// sleep waits for d, and reports false if the server stops first.
func (t Transport) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.hooks.Stopped:
		return false
	}
}
