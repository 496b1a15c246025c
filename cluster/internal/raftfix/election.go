package raftfix

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A candidate and then a voter each store a term and a vote, with up to twelve flushes in a row. Raft discards
// votes that arrive after its election timeout, so this file extends that timeout for slow disks.

const (
	// flushesPerElection is the minimum election timeout, in flushes.
	flushesPerElection = 16
	// maxDoublings limits the election timeout, relative to the configured one.
	maxDoublings = 4
	// resignedDelay is how long a leader that has resigned leaves elections to the others. It still votes.
	resignedDelay = 3 * time.Second
)

// electionTimeout returns how long a campaign should last. The flush time may be out of date, so the
// timeout also doubles with each term that had no leader.
func electionTimeout(configured, flush time.Duration, leaderlessTerms uint64) time.Duration {
	doubled := configured << min(leaderlessTerms, maxDoublings)
	return min(max(doubled, flushesPerElection*flush), configured<<maxDoublings)
}

// An electionTimer adjusts the election timeout of a server.
type electionTimer struct {
	raft       *raft.Raft
	configured time.Duration
	ledTerm    uint64 // the last term that had a leader; only adjust uses it
	// votedAt is when this server began to store a vote. It is nil if there has been a leader since.
	votedAt atomic.Pointer[time.Time]
}

// adjust sets the timeout for the next campaign. A leader gets the configured one, because it accepts
// no commands for that long if a transfer fails.
func (e *electionTimer) adjust(flush func() time.Duration) error {
	term := e.raft.CurrentTerm()
	if _, leader := e.raft.LeaderWithID(); leader != "" {
		e.ledTerm = term
		e.votedAt.Store(nil)
	}
	c := e.raft.ReloadableConfig()
	c.ElectionTimeout = e.configured
	if flush != nil && e.raft.State() != raft.Leader {
		c.ElectionTimeout = electionTimeout(e.configured, flush(), term-e.ledTerm)
	}
	return e.raft.ReloadConfig(c)
}

// extension returns by how much the election timeout exceeds the configured one.
func (e *electionTimer) extension() time.Duration {
	return e.raft.ReloadableConfig().ElectionTimeout - e.configured
}

// campaignDelay returns how long a campaign should leave the election to others. That is necessary after a
// resignation, and after a vote: the heartbeat timeout ends while slower voters are still storing theirs.
func (t Transport) campaignDelay(e *electionTimer) time.Duration {
	// The term does not matter: a successor's request for votes raises it before that election is decided.
	if r := t.leadership.resigned.Load(); r != nil {
		if left := resignedDelay + e.extension() - time.Since(r.at); left > 0 {
			return left
		}
	}
	if len(votersExcept(e.raft, "")) <= 3 {
		return 0 // its vote was enough
	}
	if at := e.votedAt.Load(); at != nil && time.Since(*at) < e.extension() {
		return e.extension() / 2 // a time relative to the vote would make all voters campaign at once
	}
	return 0
}

// preVote requests a pre-vote. Raft asks only once in a campaign, so an extended campaign would be wasted on
// a voter that had not yet missed its leader. preVote therefore asks again at the configured timeout.
func (t Transport) preVote(e *electionTimer, id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	deadline := time.Now().Add(2 * e.extension()) // Raft randomizes a timeout up to twice its length
	if delay := t.campaignDelay(e); delay > 0 && !t.sleep(delay) {
		return raft.ErrRaftShutdown
	}
	repeated := false
	for {
		start := time.Now()
		err := t.NetworkTransport.RequestPreVote(id, t.hooks.target(id, target), args, resp)
		// A second candidate would spoil an election in progress. A voter that responds late
		// was probably storing a vote, and one that has reached the term certainly was.
		if time.Since(start) > e.configured {
			resp.Granted = false
		} else if resp.Granted && repeated {
			resp.Granted = t.hooks.follows(args.Term-1, id, target)
		}
		if resp.Granted || resp.Term > args.Term {
			return err
		}
		if err == nil && t.awaitNextTurn() {
			continue
		}
		if time.Until(deadline) < e.configured || !t.sleep(e.configured) {
			return err
		}
		if e.raft.State() != raft.Candidate || e.raft.CurrentTerm() >= args.Term {
			return err
		}
		repeated = true
	}
}
