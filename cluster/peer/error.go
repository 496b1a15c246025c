package peer

import "fmt"

// CallError is the error for a call that got no response.
type CallError struct {
	Addr string
	// Sent is false if the peer certainly did not receive the request, because it
	// was unreachable or refused the connection.
	Sent bool
	Err  error
}

// Error implements error.
func (e *CallError) Error() string { return fmt.Sprintf("peer %s: %v", e.Addr, e.Err) }

// Unwrap returns the cause.
func (e *CallError) Unwrap() error { return e.Err }

// Error is an error response from a peer.
type Error struct {
	Code    Code
	Message string
}

// Code is the reason for an Error. The numbers are part of the protocol.
type Code uint8

// Error codes.
const (
	CodeInternal     Code = 1 // a bug in the peer
	CodeNotReady     Code = 2 // the peer is starting or stopping
	CodeOtherCluster Code = 3 // the peer belongs to another cluster
	CodeNotLeader    Code = 4 // the peer is not the leader; nothing was applied
	CodeBadRequest   Code = 5 // the peer cannot parse the request
	CodeRefused      Code = 6 // the peer understood the request and rejected it
	CodeTooLarge     Code = 7 // the request exceeds the size limit
	CodeOutcome      Code = 8 // the peer does not know whether the request was applied
	CodeBusy         Code = 9 // a queue on the peer is full; nothing was applied
	// CodeForbidden means that the leader's policy forbids the change. Nothing was
	// applied.
	CodeForbidden Code = 10
	// CodeNotRead means that the nodes' versions, settings or memory do not allow the command now, as when some
	// member is not known to support its content. Nothing was applied.
	CodeNotRead Code = 11
)

// Error implements error.
func (e *Error) Error() string { return e.Message }
