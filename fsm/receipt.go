package fsm

import "github.com/treenode/treenode/fsm/tree"

// A Receipt records a stage of a request that is not a transaction, such as the removal of a member,
// so that any node recognizes a repetition. It is a marker, like a scheduling request's: a command without
// operations, whose only effect is its entry in the request table.
type Receipt byte

// The stages of a request. The numbers are also domain separators for RequestFingerprint.derive.
const (
	// ReceiptBegun precedes the request's effect. It is stored under the request ID itself, so it
	// is rejected if the ID has expired or belongs to another request.
	ReceiptBegun Receipt = 3
	// ReceiptDone follows the request's effect.
	ReceiptDone Receipt = 4
	// ReceiptFailed records that an attempt certainly had no effect.
	ReceiptFailed Receipt = 5
)

// ReceiptName is the name shown for a receipt in lists of operations.
const ReceiptName = "receipt"

// Command returns the marker for the request with the given ID and fingerprint.
func (r Receipt) Command(id tree.UUID, request [32]byte) Command {
	derived := RequestFingerprint(request).derive(id, byte(r), nil)
	// The precondition only makes the command's fingerprint depend on the request's.
	txn := tree.Txn{Preconditions: []tree.Precondition{{Kind: tree.ConsumerAbsent, Consumer: derived}}}
	if r == ReceiptBegun {
		return Command{RequestID: id, Txn: txn}
	}
	return Command{RequestID: derived, Txn: txn}
}

// MarkerName returns the name shown for a command without operations.
func (cmd *Command) MarkerName() string {
	if len(cmd.Txn.Preconditions) > 0 {
		return ReceiptName
	}
	return MarkerOpName
}

// HasReceipt reports whether the receipt of a request is stored.
func (v *View) HasReceipt(r Receipt, id tree.UUID, request [32]byte) bool {
	cmd, c := r.Command(id, request), &codec{}
	c.command(&cmd)
	return v.Executed(cmd.RequestID, c.buf)
}
