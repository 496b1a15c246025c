package cluster

import (
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/cluster/membership"
	"github.com/treenode/treenode/cluster/propose"
)

// Limits are the bounds of a node that nobody can change, for documents and tests.
// They are in bytes or counts.
type Limits struct {
	Queue, QueueBytes, HeldBytes int
	CommandBytes, EntryBytes     int
	// PackedBytes bounds a command that is larger than CommandBytes, once it is packed;
	// HeldLargeBytes all such on their way.
	PackedBytes, HeldLargeBytes int
	Members                     int
	// Waiting is how many claims may wait for room, and WaitingPerProject how many of one project.
	Waiting, WaitingPerProject int
	// WaitingBytes and WaitingBytesPerProject limit the memory of those claims.
	WaitingBytes, WaitingBytesPerProject int
}

// LimitsOf returns the limits that this program has.
func LimitsOf() Limits {
	return Limits{
		Queue: propose.QueueMax, QueueBytes: propose.QueueBytesMax, HeldBytes: propose.HeldBytesMax,
		CommandBytes: propose.CommandBytesMax, EntryBytes: propose.EntryBytesMax, Members: membership.MembersMax,
		PackedBytes: propose.PackedBytesMax, HeldLargeBytes: propose.HeldLargeBytesMax,
		Waiting: waitqueue.MaxTotal, WaitingPerProject: waitqueue.MaxPerProject,
		WaitingBytes: waitqueue.MaxBytes, WaitingBytesPerProject: waitqueue.MaxBytesPerProject,
	}
}
