package propose

import (
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/logcommand"
)

// Limits on commands in flight.
const (
	// CommandBytesMax limits the size of one encoded command, and EntryBytesMax that of a batch.
	// hashicorp/raft recommends entries below 512 KiB.
	CommandBytesMax = logcommand.MaxPlainBytes
	EntryBytesMax   = 480 << 10
	// PackedBytesMax limits the size of a large command after packing. It gets its own entry, and
	// delays heartbeats while a follower receives it.
	PackedBytesMax = logcommand.MaxPackedBytes
	// maxBatchCommands limits the number of commands in one entry.
	maxBatchCommands = 1024
	// maxEntriesInFlight limits the entries that await their commit. Meanwhile, new commands accumulate
	// for the next entry. It is well below the 64 that logstore.Ahead lets wait for the disk.
	maxEntriesInFlight = 16
	// maxOverlapBytes is the size of the batches in flight above which at most two overlap. More would
	// only compete for a slow link.
	maxOverlapBytes = EntryBytesMax
	// maxBatchDelay limits how long a batch waits for the previous one if batches do not overlap. On slow
	// disks, the limit is two flushes.
	maxBatchDelay = 4 * time.Millisecond
	// maxResubmitDelay limits how long a batch waits for the clients of the previous one.
	// maxResubmitBackoff limits how many batches skip that wait after it was unsuccessful.
	maxResubmitDelay   = replica.CommitIndexDelay / 2
	maxResubmitBackoff = 63
	// QueueMax limits the number of queued commands, and QueueBytesMax their total size. Both apply
	// separately to the queue for the log and the queue for forwarding.
	QueueMax      = 8192
	QueueBytesMax = 64 << 20
	// HeldBytesMax limits the total size of the commands in all active Propose calls, including those
	// that wait for a leader or a retry.
	HeldBytesMax = 128 << 20
	// HeldLargeBytesMax is the separate limit for packed commands, by their unpacked size.
	HeldLargeBytesMax = 64 << 20
	// heldMemoryParts reduces both limits to a part of a small node's memory. minHeldLargeBytes leaves room for the
	// command of the largest request.
	heldMemoryParts   = 16
	minHeldLargeBytes = 16 << 20
)

// budget limits how much of a resource, usually bytes, is in use at once. Every reservation must be
// released exactly once. It is safe for concurrent use.
type budget struct {
	used  atomic.Int64
	limit int64
}

// reserve reserves bytes, or returns false if that would exceed the limit. Near the limit, two
// concurrent callers may both fail.
func (b *budget) reserve(bytes int) bool {
	if b.used.Add(int64(bytes)) > b.limit {
		b.release(bytes)
		return false
	}
	return true
}

func (b *budget) release(bytes int) { b.used.Add(-int64(bytes)) }
