package job

import (
	"strconv"
	"syscall"
	"time"
)

// Exit codes other than the command's own.
const (
	CodeLost        = 123
	CodeExpired     = 124 // as timeout(1)
	CodeFailed      = 125
	CodeNotRunnable = 126
	CodeNotFound    = 127
	// CodeSignal is added to the number of the signal that ended the command.
	CodeSignal = 128
)

// Claim is a job's permission to run.
type Claim interface {
	// LockDescriptors returns the descriptors of the locks that must outlive the job.
	LockDescriptors() []int
	// Started is called once, when the command has started.
	Started()
	// Lost is closed when the job must stop within LostGrace.
	Lost() <-chan struct{}
	LostReason() string
	LostGrace() time.Duration
	// Expired is closed when the job's time is over.
	Expired() <-chan struct{}
	ExpiredReason() string
}

// Command describes what to run.
type Command struct {
	Args []string
	Env  []string
	// Grace is the time between SIGTERM and SIGKILL.
	Grace time.Duration
}

// Cause identifies what ended a job.
type Cause int

// The causes of a job's end. The first to occur counts.
const (
	Exited  Cause = iota + 1 // the command exited, or a signal killed it
	Lost                     // the claim was lost
	Expired                  // the job's time was over
)

// Result describes how a job ended.
type Result struct {
	Cause Cause
	// Code is the exit code for "treenode run".
	Code int
}

// StartError reports that the command was not started, with the exit code that a shell would give.
type StartError struct {
	Code int
	Name string
	Err  error
}

// Error implements error.
func (e *StartError) Error() string {
	return "cannot run " + strconv.Quote(e.Name) + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *StartError) Unwrap() error { return e.Err }

// SignalError reports that a signal ended the job before its command started.
type SignalError struct{ Signal syscall.Signal }

// Error implements error.
func (e *SignalError) Error() string { return "ended by signal: " + e.Signal.String() }
