package propose

import (
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
)

// A command too large to share a log entry is packed (see fsm.Command.Pack) and gets an entry of its
// own. It cannot be split, because it must apply atomically; an example is moving all consumers of a
// clustered hypervisor. Large commands have separate queues, with one in flight at a time, so they can
// never fill the queues of normal commands.

// batchers holds the two batchers for one destination: the log or the leader.
type batchers struct{ normal, large *batcher }

// startBatchers starts both batchers. slots limits the batches of normal commands in flight.
func startBatchers(slots int, flush func() time.Duration, stopped <-chan struct{}, send func([]*proposal, func(bool))) batchers {
	return batchers{startBatcher(slots, maxBatchCommands, flush, stopped, send), startBatcher(1, 1, flush, stopped, send)}
}

// forCommand returns the batcher responsible for an encoded command.
func (l batchers) forCommand(command []byte) *batcher {
	if fsm.IsPacked(command) {
		return l.large
	}
	return l.normal
}

// encode returns cmd in its log encoding, and its unpacked size, which is charged to the memory budget.
// An error is an *errs.Error.
func (pr *Proposer) encode(cmd fsm.Command) (command []byte, size int, err error) {
	unpacked, err := cmd.Encode()
	if err != nil {
		return nil, 0, errs.New(errs.Invalid, err, "the command can't be encoded")
	}
	if len(unpacked) <= CommandBytesMax {
		return unpacked, len(unpacked), nil
	}
	if pr.Level() < fsm.LevelRules { // some member may not support packed commands
		return nil, 0, errs.New(errs.TooLarge, nil, "the command has %d bytes, the limit is %d; split it into smaller transactions", len(unpacked), CommandBytesMax)
	}
	packed, err := cmd.Pack()
	if err != nil {
		return nil, 0, errs.New(errs.Invalid, err, "the command can't be encoded")
	}
	if err := checkSize(packed); err != nil {
		return nil, 0, err
	}
	return packed, len(unpacked), nil
}

// checkSize returns an error if an encoded command exceeds its size limit.
func checkSize(command []byte) error {
	limit := CommandBytesMax
	if fsm.IsPacked(command) {
		limit = PackedBytesMax
	}
	if len(command) > limit {
		return errs.New(errs.TooLarge, nil, "the command has %d bytes, the limit is %d; split it into smaller transactions", len(command), limit)
	}
	return nil
}

// budgetFor returns the memory budget that Propose charges an encoded command to.
func (pr *Proposer) budgetFor(command []byte) *budget {
	if fsm.IsPacked(command) {
		return &pr.largeBudget
	}
	return &pr.normalBudget
}
