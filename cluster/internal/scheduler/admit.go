package scheduler

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// This file checks transactions that do not wait.

// Admit checks a transaction that names its providers against a finished round. It returns a rejection if the
// transaction would extend a claim that got in by backfill so far that it delays an entry, or if it fails anyway.
// Without bypass, it also rejects one that would take what an entry gets or has reserved.
func (r *Round) Admit(txn tree.Txn, bypass bool) *tree.Error {
	next, rejected := outcomeOf(r.base, r.at, txn)
	if rejected != nil {
		return rejected
	}
	if rejected = r.checkExtensions(txn, next); rejected != nil || bypass {
		return rejected
	}
	// Omit the preconditions. They hold on base, and those about generations would fail on a
	// hypothetical state.
	_, rejected = outcomeOf(r.state, r.at, tree.Txn{Ops: txn.Ops})
	if rejected == nil || rejected.Code != tree.CodeCapacityExceeded {
		return rejected
	}
	id, _ := tree.ParseUUID(rejected.Provider)
	provider, _ := r.base.Find(tree.ByUUID(id))
	rejected.Code = tree.CodeForbidden
	rejected.Message = fmt.Sprintf("the free resources of %s are reserved for a waiting claim; to wait for your turn, use --find with --wait", provider.Name())
	return rejected
}

func outcomeOf(s *tree.State, at tree.Time, txn tree.Txn) (*tree.State, *tree.Error) {
	next, _, err := s.Apply(at, txn, nil)
	rejected, _ := errors.AsType[*tree.Error](err)
	return next, rejected
}

// ChangesBackfill reports whether a transaction gives a new end or lease to a claim that got in by backfill.
func ChangesBackfill(s *tree.State, txn tree.Txn) bool {
	return slices.ContainsFunc(txn.Ops, func(op tree.Op) bool {
		set, ok := op.(tree.SetHold)
		if !ok || (set.For == 0 && set.Lease == 0) {
			return false
		}
		hold, _ := s.HoldOf(set.Consumer)
		return hold.Backfill
	})
}

// checkExtensions returns a rejection if a transaction, which leads to next, lets a claim that got in by
// backfill end too late for a reservation.
func (r *Round) checkExtensions(txn tree.Txn, next *tree.State) *tree.Error {
	for i, op := range txn.Ops {
		set, _ := op.(tree.SetHold)
		before, _ := r.base.FindConsumer(set.Consumer)
		after, _ := next.FindConsumer(set.Consumer)
		old, _ := r.base.HoldOf(set.Consumer)
		hold, ends := next.HoldOf(set.Consumer)
		if !old.Backfill || !ends {
			continue
		}
		latest, end := max(r.neededFrom(before), before.DeclaredEnd(old)), after.DeclaredEnd(hold)
		if old.Until == 0 || latest == never || (end != 0 && end <= latest) {
			continue
		}
		left := time.Duration(max(0, latest-r.at-(before.DeclaredEnd(old)-old.Until))) * time.Microsecond
		return &tree.Error{Code: tree.CodeCapacityExceeded, Op: i, Field: "for_seconds", Consumer: set.Consumer.String(), Message: fmt.Sprintf(
			"the claim was allowed to start early because it would end before a waiting claim needs its resources; it may last at most %v more", withMargin(left))}
	}
	return nil
}

// neededFrom returns the earliest time at which an entry may need a running claim's resources, or its part of a limit.
// It returns never if none waits for those.
func (r *Round) neededFrom(c tree.Consumer) tree.Time {
	at := never
	for _, res := range r.inForce {
		if slices.ContainsFunc(res.lacking, func(p *part) bool { return p.waitsFor(c) }) {
			at = min(at, res.backfillUntil)
		}
	}
	for _, p := range partsOf(c.Project(), c.User(), AllocationsOf(c)) {
		at = min(at, r.latestEndUnder(p.key, 0, false))
	}
	return at
}

// withMargin shortens a duration that a message suggests, so that it is still allowed once somebody has typed it.
func withMargin(d time.Duration) time.Duration {
	d -= min(d/4, time.Minute)
	if d > 10*time.Minute {
		return d.Truncate(time.Minute)
	}
	return d.Truncate(time.Second)
}

// waitsFor reports whether a claim holds something that the part could use.
func (p *part) waitsFor(c tree.Consumer) bool {
	return slices.ContainsFunc(p.usable, func(id tree.UUID) bool { return amountOf(c, id, p.class) > 0 })
}
