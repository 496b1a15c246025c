package client

import (
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/internal/jitter"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// maxEditAttempts is how often EditTree loads, edits and commits before it reports a conflict.
const maxEditAttempts = 10

// EditTree loads the tree that contains the provider, calls edit, and commits the
// changes as one transaction. If edit returns an error or panics, nothing is sent, and
// EditTree returns that error or lets the panic continue. edit cannot call Commit.
//
// If another client has changed the same providers, EditTree starts again with a newly
// loaded tree, after a backoff. So edit should change nothing but the Tree. After ten
// attempts, EditTree returns the *ConflictError. It returns all other errors at once.
// The error matches ErrExists if a provider of another tree has the name or UUID of a
// new one. On a farm that is in use, pass IgnoreClaims. To move inventories that are
// in use to other providers, pass MoveClaims.
//
// Only what edit changes is guarded. Others may change what it merely reads. To commit
// only while you hold a lock, pass Require.
//
// After ErrOutcomeUnknown, edit is not called again. To learn the outcome, keep the
// Tree that edit last received, and call its Commit.
//
// A request ID from WithRequestID is that of the first attempt, and the others derive
// theirs from it. So several calls with one ID apply at most one transaction.
func (c *Client) EditTree(ctx context.Context, provider string, edit func(*Tree) error, opts ...CommitOption) (Result, error) {
	id, given, err := c.requestIDFor(settingsOf(ctx))
	if err != nil {
		return wire.Result{}, err
	}
	var previous *ConflictError
	delay := c.minBackoff
	for attempt := 1; ; attempt++ {
		t, err := c.loadForEdit(ctx, provider)
		if err != nil {
			return wire.Result{}, err
		}
		t.editing = true
		if err := edit(t); err != nil {
			return wire.Result{}, err
		}
		t.editing = false

		result, err := t.Commit(with(ctx, func(s *settings) { // a second EditTree would load the tree with the edit already applied
			s.unknownAdvice = "to find out, call Commit on the edited Tree, and not EditTree again"
		}), opts...)
		conflict, isConflict := errors.AsType[*ConflictError](err)
		parentRemoved := CodeOf(err) == wire.CodeProviderNotFound // no precondition guards an unchanged parent
		if !isConflict && !parentRemoved {
			return result, err
		}
		if err := conflict.takenElsewhere(previous); err != nil {
			return wire.Result{}, err
		}
		if attempt == maxEditAttempts {
			return wire.Result{}, err
		}
		sleep.For(ctx, jitter.Shorten(delay)) // if ctx has ended, the next load reports that
		previous = conflict
		delay = min(2*delay, c.maxBackoff)
		if given {
			id = derivedRequestID(id)
			ctx = WithRequestID(ctx, id)
		}
	}
}

// loadForEdit loads the current state of a tree of any size. A stale one would only conflict again.
func (c *Client) loadForEdit(ctx context.Context, provider string) (*Tree, error) {
	ctx = WithConsistency(ctx, wire.Linearizable)
	t := NewTree(c)
	err := t.Load(ctx, provider)
	if errors.Is(err, ErrTooLarge) {
		err = t.LoadPaged(ctx, provider)
	}
	return t, err
}

// takenElsewhere returns an error if two consecutive conflicts both report that the same new provider already exists. The
// tree was reloaded between them and did not have that provider, so no retry can help. e and previous may be nil.
func (e *ConflictError) takenElsewhere(previous *ConflictError) error {
	if e == nil || previous == nil {
		return nil
	}
	for _, c := range e.Conflicts {
		existedBefore := slices.ContainsFunc(previous.Conflicts, func(p ProviderConflict) bool { return p.Name == c.Name && p.exists() })
		if c.exists() && existedBefore {
			return errorf(wire.CodeProviderExists, "name", "cannot create provider %q: a provider of another tree has its name or UUID", c.Name).about(c.Name)
		}
	}
	return nil
}

func (p ProviderConflict) exists() bool { return slices.Contains(p.Reasons, ConflictExists) }
