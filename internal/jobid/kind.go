package jobid

import (
	"context"
	"encoding/hex"
	"strings"
)

// Kind says whether a claim is a job's, and what the cluster can expect of that job.
type Kind uint8

// The kinds of claims. The UUID alone shows the last three kinds, so the queue recognizes them before a job has a claim
// or a record.
const (
	// NotJob is a claim without any sign of a job.
	NotJob Kind = iota
	// Guest is a claim without a lease on which "treenode run --claim" has started a job. The claim outlasts the job.
	Guest
	// Process is a leased claim that names its process, but has no job ID in its UUID.
	Process
	// Unmarked is a job of a program that uses client.WithJobID. It may ignore a
	// cancellation, and may end without reporting its outcome.
	Unmarked
	// Foreground is a job of "treenode run" or "treenode submit --attach". It obeys a cancellation, and reports its outcome.
	Foreground
	// Submitted is a job that waits in the background. Only its record
	// shows whether it obeys a cancellation.
	Submitted
)

// tails has the last bytes of the UUIDs of the marked kinds.
var tails = [...]string{Foreground: "\xca\x2c\xe1", Submitted: "\x5b\x31\x7d"}

// KindOf returns the kind that a claim's UUID shows, which is never Guest or Process.
func KindOf(consumer [16]byte) Kind {
	switch {
	case !hasID(consumer):
		return NotJob
	case strings.HasSuffix(string(consumer[:]), tails[Foreground]):
		return Foreground
	case strings.HasSuffix(string(consumer[:]), tails[Submitted]):
		return Submitted
	}
	return Unmarked
}

// Claim has the facts that decide the kind of a granted claim.
type Claim struct {
	Consumer [16]byte
	// Leased is set if the claim has a lease, or had one that has expired.
	Leased bool
	// PID is the process in the claim's details, or 0.
	PID int64
}

// Kind returns the claim's kind.
func (c Claim) Kind() Kind {
	switch {
	case c.Leased && hasID(c.Consumer):
		return KindOf(c.Consumer)
	case c.PID == 0:
		return NotJob
	case c.Leased:
		return Process
	}
	return Guest
}

// IsMarked reports whether the kind is Foreground or Submitted, which only the treenode command uses.
func (k Kind) IsMarked() bool { return tails[k] != "" }

// MayBeSubmitted reports whether a waiter may have made the claim. Jobs that early versions have stored have no mark.
func (k Kind) MayBeSubmitted() bool { return k == Submitted || k == Unmarked }

// Mark returns a UUID from Consumer with the kind's mark, if the kind has one.
func (k Kind) Mark(consumer string) string {
	digits := hex.EncodeToString([]byte(tails[k]))
	return consumer[:len(consumer)-len(digits)] + digits
}

type kindKey struct{}

// WithKind makes the client mark the UUIDs that it derives from client.WithJobID. It is not in package client, because a
// mark promises behavior that only the treenode command has.
func WithKind(ctx context.Context, k Kind) context.Context {
	return context.WithValue(ctx, kindKey{}, k)
}

// KindFrom returns the kind that WithKind has set, or Unmarked.
func KindFrom(ctx context.Context) Kind {
	if k, ok := ctx.Value(kindKey{}).(Kind); ok {
		return k
	}
	return Unmarked
}
