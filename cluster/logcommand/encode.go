package logcommand

import (
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Limits on the size of one encoded command, without and with packing (see fsm.Command.Pack).
const (
	MaxPlainBytes  = 448 << 10
	MaxPackedBytes = 2 << 20
)

// Encode returns cmd in its log encoding, and its unpacked size. An error is an *errs.Error.
func Encode(cmd fsm.Command) (command []byte, size int, err error) {
	command, err = cmd.Encode()
	size = len(command)
	if err == nil && size > MaxPlainBytes {
		command, err = cmd.Pack()
	}
	if err != nil {
		return nil, 0, errs.New(errs.Invalid, err, "the command can't be encoded")
	}
	if err := CheckSize(command); err != nil {
		return nil, 0, err
	}
	return command, size, nil
}

// CheckSize returns errs.TooLarge if an encoded command exceeds its size limit.
func CheckSize(command []byte) error {
	limit := MaxPlainBytes
	if fsm.IsPacked(command) {
		limit = MaxPackedBytes
	}
	if len(command) > limit {
		return errs.New(errs.TooLarge, nil, "the command has %d bytes, the limit is %d; split it into smaller transactions", len(command), limit)
	}
	return nil
}

// Check returns the error of Encode for txn.
func Check(txn tree.Txn) error {
	_, _, err := Encode(fsm.Command{Txn: txn}) // all request IDs have the same size
	return err
}
