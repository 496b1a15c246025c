package setup

import (
	"errors"

	"github.com/treenode/treenode/client"
)

// Brief returns err with only its message as text, if it is a client's error. The full text
// has a prefix, a code and counters, which obscure the cause inside another sentence.
func Brief(err error) error {
	if failed, ok := errors.AsType[*client.Error](err); ok {
		return briefError{failed}
	}
	return err
}

type briefError struct{ err *client.Error }

func (e briefError) Error() string { return e.err.Message }

func (e briefError) Unwrap() error { return e.err }
