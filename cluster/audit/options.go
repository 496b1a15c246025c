package audit

import (
	"errors"
	"time"
)

// Options configure a Writer. All fields are required.
type Options struct {
	// Node is the node's ID. A directory belongs to one node.
	Node string
	// Cluster returns the node's cluster ID. It is not called before there is
	// something to write. A different ID starts a new history, with its own
	// indexes.
	Cluster func() string
	// FileBytes is the size at which a new file is started, and Files is how many
	// files are retained.
	FileBytes int64
	Files     int
	// Stall limits how long Add and Sync wait for a disk that makes no progress.
	Stall time.Duration
	// Failed is called once, with the error that stopped the writer.
	Failed func(error)
}

// WriteError reports that the audit log cannot be written.
type WriteError struct {
	Path string
	Err  error
}

// Error implements error.
func (e *WriteError) Error() string {
	return "audit: " + e.Path + " can't be written: " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

var (
	errStalled = errors.New("the disk hangs")
	errBehind  = errors.New("an earlier write failed, so the latest changes are missing from the audit log")
	errClosed  = errors.New("the audit log is closed")
)
