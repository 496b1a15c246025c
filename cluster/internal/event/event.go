package event

import "time"

// Kind is the type of an Event.
type Kind uint8

// Event kinds. Each comment describes the Count and Err fields for that kind. Took
// is the operation's duration.
const (
	// Proposal: a Propose call on this node finished. Err is why it has no result.
	Proposal Kind = iota + 1
	// Commit: an entry that this node appended was committed. Count is its number
	// of commands. Took runs from submission to Raft until the state machine had
	// the entry.
	Commit
	// Apply: this node applied an entry. Count is its number of commands.
	Apply
	// Forward: a call that forwarded commands to the leader returned. Count is the
	// number of commands. Err is why none of them has a result.
	Forward
	// ReadIndex: this node requested a read index from the leader. Err is why the
	// request failed.
	ReadIndex
	// Snapshot: this node wrote a snapshot. Count is its size in bytes. Err is why
	// writing failed.
	Snapshot
	// Restore: a snapshot replaced this node's state. Err is why restoring failed.
	Restore
	// Leader: this node learnt of a new or re-elected leader.
	Leader
	// Checkpoint: the leader tried to compare the voters' states. Count is the
	// number of voters that differ from the majority. Err is why the comparison
	// failed.
	Checkpoint
	// Scrub: this node read all its data on disk. Err is the corruption found.
	Scrub
	// Corruption: disk corruption stopped the node. Err describes it.
	Corruption
	// Quarantine: a corrupt data directory was quarantined so that the node can be
	// rebuilt.
	Quarantine
	// Divergence: this node halted because its state differs from the others'.
	Divergence
	// Failure: the node failed and will be reopened. Err is the cause.
	Failure
	// Clock: a voter's clock is more than a second away from the majority's. Err
	// names the voter and the offset. The leader reports this after each
	// comparison.
	Clock
	// Silence: this node, as leader, released claims whose holders stopped sending
	// heartbeats. Count is the number of claims.
	Silence
	// IdleStop: this node, as leader, stopped claims whose GPUs were idle. Count is
	// the number of claims.
	IdleStop
	// Resignation: this node gave up leadership, because a majority would do much better without it.
	// Reason is "unreachable", "stuck", "slow_disk" or "slow_process". Err explains it.
	Resignation
)

// Event is one occurrence on a node, reported for metrics.
type Event struct {
	Kind  Kind
	Took  time.Duration
	Count int
	Err   error
	// Reason classifies a Resignation.
	Reason string
}
