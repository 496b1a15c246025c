package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

// Halt is the fatal error of a Machine: an entry was unreadable or violated an invariant. A node whose
// state may have diverged must not continue.
type Halt struct {
	// Index is the entry's log index.
	Index uint64
	// Hash is the entry's SHA-256 in hexadecimal, or "" if no entry caused the halt.
	Hash string
	// Cause describes the failure. Stack is the stack trace of a panic.
	Cause string
	Stack string
	// Err is the cause of a Machine.Stop, or ErrUnknownFormat.
	Err error
}

// Error implements error.
func (h *Halt) Error() string {
	if h.Hash == "" {
		return fmt.Sprintf("state machine halted at index %d: %s", h.Index, h.Cause)
	}
	return fmt.Sprintf("state machine halted at index %d (entry sha256 %s): %s", h.Index, h.Hash, h.Cause)
}

// Unwrap returns h.Err.
func (h *Halt) Unwrap() error { return h.Err }

// ErrUnknownFormat matches the error for an entry or a snapshot that only a newer version can read.
var ErrUnknownFormat = errors.New("the data needs a newer version of treenode")

type formatError string

func formatErrorf(format string, args ...any) error { return formatError(fmt.Sprintf(format, args...)) }

func (e formatError) Error() string        { return string(e) }
func (e formatError) Is(target error) bool { return target == ErrUnknownFormat }

func haltAt(index uint64, entry []byte, cause, stack string) *Halt {
	sum := sha256.Sum256(entry)
	return &Halt{Index: index, Hash: hex.EncodeToString(sum[:]), Cause: cause, Stack: stack}
}
