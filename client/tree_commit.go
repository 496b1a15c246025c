package client

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/treenode/treenode/transport/wire"
)

// pending is a commit whose outcome is not known.
type pending struct {
	plan      *plan
	requestID string
	version   uint64 // of the Tree when the commit was first sent
	distinct  bool   // it was sent with WithDistinctNames
}

// Commit sends the local changes as one atomic transaction. If there are none, it
// sends nothing and returns a zero result. Afterwards, the committed state is the base
// for further changes.
//
// Commit returns a *ConflictError if another client has changed or removed a provider
// that the transaction changes, moved one that it moves, or created one that it
// creates. The Tree is then unchanged, and can be compared with a newly loaded one.
// An inventory that is in use can be removed only with [MoveClaims].
//
// After an error of kind unknown, the Tree keeps the transaction and its request ID.
// The next Commit first sends it again, which reveals its outcome and never executes
// it twice. If it was executed and the Tree has changed since, those changes follow in
// a second transaction. The outcome stays unknown until the store itself has answered
// for that ID; a rejected token, for example, says nothing about it. To give up
// instead, discard the Tree and load a new one.
//
// With WithDryRun, the Tree keeps its changes for a later Commit. A dry run is rejected
// while the outcome of an earlier Commit is unknown.
func (t *Tree) Commit(ctx context.Context, opts ...CommitOption) (Result, error) {
	if t.editing {
		return wire.Result{}, errorf(wire.CodeInvalid, "", "only EditTree can commit this tree, once its function has returned nil")
	}
	if settingsOf(ctx).dryRun {
		return t.preview(ctx, opts)
	}
	var result wire.Result
	pendingID := ""
	if p := t.pending; p != nil {
		pendingID = p.requestID
		var err error
		result, err = t.resolvePending(ctx, p)
		if err != nil && (t.pending != nil || p.version == t.version) {
			return wire.Result{}, err
		}
		// The outcome of the earlier transaction is now known. Commit any remaining
		// difference.
	}
	next, err := t.planCommit(ctx, opts)
	if err != nil {
		return wire.Result{}, err
	}
	if len(next.txn.Ops) == 0 {
		return result, nil
	}
	next.after = t.now.clone()
	id, given, err := t.client.requestIDFor(settingsOf(ctx))
	if err != nil {
		return wire.Result{}, err
	}
	if given && id == pendingID { // the previous transaction has used this ID
		if id, err = t.client.newRequestID(); err != nil {
			return wire.Result{}, err
		}
	}
	p := &pending{plan: next, requestID: id, version: t.version, distinct: settingsOf(ctx).distinct}
	result, err = t.client.Txn(WithRequestID(ctx, id), next.txn)
	if IsUnknown(err) {
		t.pending = p
	}
	if err != nil {
		return wire.Result{}, next.toConflictError(err)
	}
	t.committed(next, result)
	return result, nil
}

// preview sends the local changes as a dry run. It does not modify the Tree.
func (t *Tree) preview(ctx context.Context, opts []CommitOption) (wire.Result, error) {
	if t.pending != nil {
		return wire.Result{}, errorf(wire.CodeInvalid, wire.ParamDryRun, "the outcome of the last commit is unknown: commit again before a dry run")
	}
	p, err := t.planCommit(ctx, opts)
	if err != nil || len(p.txn.Ops) == 0 {
		return wire.Result{}, err
	}
	result, err := t.client.Txn(ctx, p.txn)
	return result, p.toConflictError(err)
}

// resolvePending resends a transaction with an unknown outcome. The transaction
// remains pending unless its outcome is now known.
func (t *Tree) resolvePending(ctx context.Context, p *pending) (wire.Result, error) {
	ctx = with(ctx, func(s *settings) { s.requestID, s.distinct = p.requestID, p.distinct })
	result, err := t.client.Txn(ctx, p.plan.txn)
	e, isError := errors.AsType[*Error](err)
	switch {
	case err == nil:
		t.pending = nil
		t.committed(p.plan, result)
		return result, nil
	case isError && e.authoritative:
		t.pending = nil
		return wire.Result{}, p.plan.toConflictError(err)
	}
	// Even if this call was rejected or not applied, the earlier one may have been applied.
	if isError && !e.IsUnknown() {
		wireErr := *e.WireError
		wireErr.Message = fmt.Sprintf("an earlier commit may have been applied, and this attempt could not determine its outcome: %s: %s", wireErr.Code, wireErr.Message)
		wireErr.Kind = wire.Unknown
		wireErr.Code = wire.CodeOutcomeUnknown
		wireErr.RequestID = p.requestID
		unknown := *e
		unknown.WireError = &wireErr
		unknown.alsoCode = e.Code
		return wire.Result{}, &unknown
	}
	return wire.Result{}, err
}

// committed makes the transaction's result the loaded state. It takes generations only
// for providers that the transaction guarded or created, because other generations may
// include changes that this Tree has not seen.
func (t *Tree) committed(p *plan, result wire.Result) {
	reported := make(map[string]uint64, len(result.Providers))
	for _, g := range result.Providers {
		reported[g.UUID] = g.Generation
	}
	generations := maps.Clone(t.generations)
	for u := range generations {
		if p.after.records[u] == nil {
			delete(generations, u)
		}
	}
	for _, u := range p.touched {
		g, ok := reported[u]
		if loaded, had := t.generations[u]; had && p.increments != nil {
			ok = ok && g == loaded+p.increments[u] // no generation was guarded
		}
		if ok {
			generations[u] = g
		}
	}
	t.loaded, t.generations = p.after, generations
}
