package cmdutil

import (
	"errors"
	"fmt"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Exit codes. They mirror the four error kinds, so that a script knows whether it may retry.
const (
	ExitOK         = 0
	ExitFailure    = 1  // any other error
	ExitUsage      = 2  // invalid command line or input file
	ExitRejected   = 3  // the cluster rejected the request
	ExitNotApplied = 4  // the change was not applied; safe to retry
	ExitUnknown    = 5  // the change may have been applied; retry with the same request ID
	ExitInternal   = 70 // a bug or corruption (EX_SOFTWARE)
)

// CodeError gives an error an exit code.
type CodeError struct {
	Code int
	Err  error
}

func (e *CodeError) Error() string { return e.Err.Error() }

func (e *CodeError) Unwrap() error { return e.Err }

// Usagef returns an error with exit code ExitUsage.
func Usagef(format string, args ...any) error {
	return &CodeError{ExitUsage, fmt.Errorf(format, args...)}
}

// ExitCode returns the process exit code for err.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if coded, ok := errors.AsType[*CodeError](err); ok {
		return coded.Code
	}
	if failed, ok := errors.AsType[*client.Error](err); ok {
		switch failed.Kind {
		case wire.Rejected:
			return ExitRejected
		case wire.NotApplied:
			return ExitNotApplied
		case wire.Unknown:
			return ExitUnknown
		case wire.Internal:
			return ExitInternal
		}
	}
	return ExitFailure
}

// ExitCorrupt is the exit code of inspect if a data directory has unreadable files.
const ExitCorrupt = 3

// MessageError wraps an error and replaces its message.
type MessageError struct {
	Text string
	Err  error
}

func (e *MessageError) Error() string { return e.Text }

func (e *MessageError) Unwrap() error { return e.Err }
