package waitqueue

import (
	"context"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// An admission is a call of [Queue.Admit] that waits for the next round.
type admission struct {
	txn    tree.Txn
	bypass bool
	done   chan *tree.Error // buffered
}

// Admit checks a transaction that names its providers against the queue. It returns a rejection if
// the transaction would extend a claim that got in by backfill beyond a reservation, or if it fails anyway.
// Without bypass, it also rejects one that would take what a waiting claim gets or has reserved, except for a
// running job that claims what it uses; see running.go.
//
// The check is part of a round that starts after the call, so it also protects what was released
// a moment ago. The caller must not propose a rejected transaction, whatever the reason: by the
// time it is applied, a release may have freed reserved resources for it.
func (q *Queue) Admit(ctx context.Context, txn tree.Txn, bypass bool) (*tree.Error, error) {
	if err := q.Rebuilt(); err != nil || q.Len() == 0 {
		return nil, err
	}
	a := admission{txn, bypass, make(chan *tree.Error, 1)}
	enqueue := func() {
		q.rounds.admissions = append(q.rounds.admissions, a)
		q.rounds.dirty = true
	}
	events := q.events
	for {
		select {
		case events <- enqueue:
			events = nil
		case rejected := <-a.done:
			return rejected, nil
		case <-q.stopped:
			return nil, errs.New(errs.NoLeader, nil, "this node is no longer the leader")
		case <-ctx.Done():
			return nil, errs.New(errs.Deadline, ctx.Err(), "timed out checking the claim against the queue of waiting claims")
		}
	}
}

// Rebuilt returns errs.Busy while the reservations are unknown, because the clients of the previous
// leader may not have reconnected yet.
func (q *Queue) Rebuilt() error {
	if q.term.rebuilding() {
		return errs.New(errs.Busy, nil, "the new leader does not know yet which resources are reserved for waiting claims; try again")
	}
	return nil
}

// decideAdmissions responds to the calls of Admit, at the end of a round on s.
func (q *Queue) decideAdmissions(r *scheduler.Round, s *tree.State) {
	for _, a := range q.rounds.admissions {
		if contested, left := q.withoutOccupied(s, a.txn); left {
			a.done <- r.Admit(contested, a.bypass)
		} else {
			a.done <- nil
		}
	}
	q.rounds.admissions = nil
}
