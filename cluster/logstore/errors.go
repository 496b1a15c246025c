package logstore

import (
	"errors"
	"fmt"
	"time"
)

var (
	// ErrClosed is returned by every call after Close.
	ErrClosed = errors.New("log store is closed")
	// ErrLocked is wrapped by an *OpenError if another process, or another Store in
	// this one, has the file open.
	ErrLocked = errors.New("the file is in use by another process")
	// ErrTempDir is wrapped by an *OpenError if OpenCopy can't write its copy.
	ErrTempDir = errors.New("cannot write a temporary copy")
)

// OpenError reports a file that could not be opened or created. The file is
// unchanged.
type OpenError struct {
	Path string
	Err  error
}

// Error implements error.
func (e *OpenError) Error() string { return fmt.Sprintf("open log store %s: %v", e.Path, e.Err) }

// Unwrap returns the cause.
func (e *OpenError) Unwrap() error { return e.Err }

// CorruptError reports data on disk that is missing or differs from what was
// written.
type CorruptError struct {
	Path string
	// Index is the corrupt entry, or 0 if the corruption is elsewhere.
	Index uint64
	// Key is the corrupt stable value, or empty if the corruption is elsewhere.
	Key string
	// Reason describes the mismatch.
	Reason string
	// Err is the underlying error, if any.
	Err error
}

// Error implements error.
func (e *CorruptError) Error() string {
	where := "structure"
	switch {
	case e.Index != 0:
		where = fmt.Sprintf("entry %d", e.Index)
	case e.Key != "":
		where = fmt.Sprintf("stable value %q", e.Key)
	}
	s := fmt.Sprintf("log store %s is corrupt: %s: %s", e.Path, where, e.Reason)
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

// StallError reports a call that has been blocked for too long. The call may still
// return.
type StallError struct {
	Path string
	Op   Op
	// After is how long the call had been in flight when it was reported.
	After time.Duration
}

// Error implements error.
func (e *StallError) Error() string {
	return fmt.Sprintf("log store %s: %s has been in flight for %v", e.Path, e.Op, e.After.Round(time.Millisecond))
}

// WriteError reports the failed write that poisoned the store. The write may or may
// not be on disk.
type WriteError struct {
	Path string
	Op   Op
	Err  error
}

// Error implements error.
func (e *WriteError) Error() string {
	return fmt.Sprintf("log store %s: %s failed, so the store accepts no more writes: %v", e.Path, e.Op, e.Err)
}

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

// OrderError reports a write that would leave a gap in the log, which is a bug in
// the caller. Nothing was written, and the store remains usable.
type OrderError struct {
	Path   string
	Op     Op
	Reason string
}

// Error implements error.
func (e *OrderError) Error() string {
	return fmt.Sprintf("log store %s: %s refused: %s", e.Path, e.Op, e.Reason)
}

// KeyError reports an invalid stable key. Nothing was written, and the store
// remains usable.
type KeyError struct {
	Path   string
	Reason string
}

// Error implements error.
func (e *KeyError) Error() string {
	return fmt.Sprintf("log store %s: invalid key for a stable value: %s", e.Path, e.Reason)
}
