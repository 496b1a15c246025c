package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// WireError holds the kind, code and message of an *Error, and the objects that it
// concerns.
type WireError = wire.Error

// Error is the type of every error that this package returns, directly or wrapped in a
// *ConflictError. The embedded WireError comes from the server, or from the client if
// no server reported one. For a write, RequestID is the ID to pass to WithRequestID
// for a retry.
//
// Error wraps the *WireError and the underlying cause, if any, such as a network error
// or the context's error.
type Error struct {
	*WireError // never nil
	// Status is the HTTP status of the last response, or 0 if there was none.
	Status int
	// Endpoint is the URL of the last endpoint tried, if any.
	Endpoint string
	// Attempts counts the requests sent.
	Attempts int

	cause error
}

// Error implements error. It omits the cause and the endpoint if the message already
// contains them.
func (e *Error) Error() string {
	s := "treenode: " + e.WireError.Error()
	if e.cause != nil && !strings.Contains(s, e.cause.Error()) {
		s += ": " + e.cause.Error()
	}
	switch {
	case e.Attempts > 1 && strings.Contains(s, e.Endpoint):
		s += fmt.Sprintf(" (after %d attempts)", e.Attempts)
	case e.Attempts > 1:
		s += fmt.Sprintf(" (after %d attempts, the last at %s)", e.Attempts, e.Endpoint)
	}
	return s
}

// Unwrap returns the *WireError and the cause, if there is one.
func (e *Error) Unwrap() []error {
	if e.cause == nil {
		return []error{e.WireError}
	}
	return []error{e.WireError, e.cause}
}

// IsRejected reports whether the request was rejected permanently.
func (e *Error) IsRejected() bool { return e.Kind == wire.Rejected }

// IsNotApplied reports whether the request was certainly not executed. A retry may
// succeed.
func (e *Error) IsNotApplied() bool { return e.Kind == wire.NotApplied }

// IsUnknown reports whether the request may or may not have been executed.
func (e *Error) IsUnknown() bool { return e.Kind == wire.Unknown }

// IsInternal reports whether a node has a bug or corrupt data.
func (e *Error) IsInternal() bool { return e.Kind == wire.Internal }

// IsRejected reports whether err is an *Error of kind rejected.
func IsRejected(err error) bool { return KindOf(err) == wire.Rejected }

// IsNotApplied reports whether err is an *Error of kind not applied.
func IsNotApplied(err error) bool { return KindOf(err) == wire.NotApplied }

// IsUnknown reports whether err is an *Error of kind unknown.
func IsUnknown(err error) bool { return KindOf(err) == wire.Unknown }

// IsInternal reports whether err is an *Error of kind internal.
func IsInternal(err error) bool { return KindOf(err) == wire.Internal }

// KindOf returns the kind of the *Error in err's chain, or "" if there is none.
func KindOf(err error) wire.Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return ""
}

// CodeOf returns the code of the *Error in err's chain, or "" if there is none.
func CodeOf(err error) wire.Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// errorf returns an error that the client reports itself, with the kind of code.
func errorf(code wire.Code, field, format string, args ...any) *Error {
	return &Error{WireError: &wire.Error{
		Kind: wire.KindOf(code), Code: code, Field: field, Message: fmt.Sprintf(format, args...),
	}}
}

// about sets the provider that the error concerns.
func (e *Error) about(provider string) *Error {
	e.Provider = provider
	return e
}
