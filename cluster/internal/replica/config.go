package replica

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxAppendEntries is the maximum number of entries in one message to a
	// follower.
	maxAppendEntries = 64
	// logCacheEntries is how many recent entries are cached in memory, so that
	// replication and the state machine rarely read the disk.
	logCacheEntries = 2 * maxAppendEntries
	// SnapshotThreshold is the default number of new entries that triggers a
	// snapshot. snapshotCheckInterval is how often the count is checked.
	SnapshotThreshold     = 16384
	snapshotCheckInterval = 30 * time.Second
)

// Timing holds the timeouts and intervals of a node.
type Timing struct {
	// Heartbeat is how long a follower waits for the leader before it campaigns,
	// randomized up to twice that. Election is how long a campaign lasts on fast disks.
	// Lease is how long a leader stays in office without contact with a majority.
	Heartbeat, Election, Lease time.Duration
	// Commit is how often a leader repeats the commit index to idle followers. The
	// first notification is sent sooner; see CommitIndexDelay.
	Commit time.Duration
	// Stall limits one call to the log store. A leader whose disk hangs stays
	// leader for that long before an election starts. So does one that serves badly.
	Stall time.Duration
	// Scrub is how often all data on disk is read, to find corruption while the
	// other copies are still good.
	Scrub time.Duration
	// Restart is how long Supervise waits before it reopens a failed node. Each
	// further failure doubles the delay, up to 30 times this value.
	Restart time.Duration
	// Request is the timeout for a request whose context has no deadline.
	Request time.Duration
	// Close limits the leadership transfer and the draining of requests in Close.
	Close time.Duration
	// Tie is how long to wait for the remaining voters to break a tie, once two
	// checkpoint digests differ.
	Tie time.Duration
	// Removal is how long a member that has been replaced may stay away before it is
	// removed. Only time with a leader counts.
	Removal time.Duration
}

// DefaultTiming returns values that suit a local network. The lease equals the
// heartbeat timeout, because heartbeats queue behind a follower's disk flush. An
// election succeeds once a majority has noticed the leader's failure. Each follower
// does so after one to two timeouts, so with two followers it takes 5/3 of a
// timeout on average.
func DefaultTiming() Timing {
	return Timing{
		Heartbeat: 400 * time.Millisecond, Election: 400 * time.Millisecond, Lease: 400 * time.Millisecond,
		Commit: 100 * time.Millisecond, Stall: 5 * time.Second, Scrub: time.Hour, Restart: time.Second, Request: 10 * time.Second, Close: 5 * time.Second, Tie: 5 * time.Second,
		Removal: 24 * time.Hour,
	}
}

func (c *Config) raftConfig(id string, notify chan<- bool) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(id)
	r.HeartbeatTimeout = c.Timing.Heartbeat
	r.ElectionTimeout = c.Timing.Election
	r.LeaderLeaseTimeout = c.Timing.Lease
	r.CommitTimeout = c.Timing.Commit
	r.MaxAppendEntries = maxAppendEntries
	r.BatchApplyCh = true
	// A removed leader becomes a follower, and then stops like any other removed
	// node. If Raft shut itself down, there would be no way to wait for that.
	r.ShutdownOnRemove = false
	r.SnapshotThreshold = c.SnapshotThreshold
	// Scale the check interval with the threshold; a small threshold would have
	// little effect if it were rarely checked.
	r.SnapshotInterval = max(time.Second, min(snapshotCheckInterval, snapshotCheckInterval*time.Duration(c.SnapshotThreshold)/SnapshotThreshold)) //nolint:gosec // bounded by check
	r.TrailingLogs = c.TrailingLogs
	r.NotifyCh = notify
	r.Logger = c.Logger.Named("raft")
	return r
}
