package cmdutil

import (
	"errors"
	"fmt"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Exit codes. They follow the four kinds of error, so that a script can tell
// what may be tried again.
const (
	ExitOK         = 0
	ExitFailure    = 1  // anything without a code of its own
	ExitUsage      = 2  // the command line or a file it names is wrong
	ExitRejected   = 3  // the cluster refused the request
	ExitNotApplied = 4  // it certainly did not happen; try again
	ExitUnknown    = 5  // it may have happened; try again with the same request id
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

// ExitCode says how the process ends for an error.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	var coded *CodeError
	if errors.As(err, &coded) {
		return coded.Code
	}
	var failed *client.Error
	if errors.As(err, &failed) {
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

// ExitCorrupt is inspect's: something in a directory can't be read.
const ExitCorrupt = 3
