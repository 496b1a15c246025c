package propose

import (
	"context"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A caller whose only permission is tree.WriteOwnClaims must not take what is reserved for a waiting
// claim. Reservations exist only in the leader's queue, so the leader enforces this before it proposes:
// a scheduling request always goes through the queue, and the queue admits any other claim.

// maxRecent is the number of entries that a recent map keeps at least.
const maxRecent = 4096

// respectsQueue reports whether the caller must leave reservations alone.
func (s *source) respectsQueue() bool { return s != nil && s.logged.Action == tree.WriteOwnClaims }

// unloggedRejection is the error for a command that the leader rejects without proposing it.
type unloggedRejection struct {
	result fsm.Result
	// confirmed receives the result of confirmTerm. That runs in the background, because the commands of a batch are
	// checked in turn, and their rejections must share a round to the followers.
	confirmed chan error
}

func (r *unloggedRejection) Error() string { return r.result.Refused.Error() }

// resultOf waits for the confirmation of an unloggedRejection, and returns its result. It returns any other error as
// it is. It must be called only once for each rejection.
func resultOf(err error) (fsm.Result, error) {
	r, ok := err.(*unloggedRejection) //nolint:errorlint // it is never wrapped
	if !ok {
		return fsm.Result{}, err
	}
	if err := <-r.confirmed; err != nil {
		return fsm.Result{}, err
	}
	return r.result, nil
}

// checkReservations returns an *unloggedRejection if cmd must not be proposed. It never rejects a
// retry of a command that may have been proposed. For a caller who may take what is reserved,
// only extensions of backfilled claims are checked.
func (pr *Proposer) checkReservations(ctx context.Context, cmd fsm.Command, encoded []byte, from *source) error {
	bypass := !from.respectsQueue()
	var claims []tree.ConsumerClaim
	if !bypass {
		claims = claimsIn(cmd.Txn)
	}
	term, view := pr.Leads(), pr.View()
	unreported := unreportedResumption(view.Tree, cmd.Txn)
	if len(claims) == 0 && unreported == nil && !scheduler.ChangesBackfill(view.Tree, cmd.Txn) {
		return nil
	}
	hash := sha256.Sum256(encoded)
	if _, retry := pr.admitted.get(hash); retry || !view.IsUnusedID(cmd.RequestID) {
		return nil
	}
	var rejected *tree.Error
	var err error
	if unreported != nil {
		rejected, err = pr.admitResumption(ctx, unreported, cmd.Txn.Caller)
	} else {
		rejected, err = pr.admit(ctx, cmd.Txn, bypass)
	}
	if err != nil {
		return err
	}
	if _, duplicate := pr.admitted.get(hash); rejected != nil && !duplicate {
		view := pr.View()
		confirmed := make(chan error, 1)
		go func() { confirmed <- pr.confirmTerm(ctx, term) }()
		return &unloggedRejection{fsm.Result{Index: view.Index, Revision: view.Tree.Revision(), Refused: rejected}, confirmed}
	}
	pr.admitted.put(hash, struct{}{})
	return nil
}

// admit calls Admit of the leader's queue.
func (pr *Proposer) admit(ctx context.Context, txn tree.Txn, bypass bool) (*tree.Error, error) {
	queue := pr.queue.Load()
	if queue == nil {
		return nil, errs.New(errs.NoLeader, nil, "this node is not the confirmed leader")
	}
	return queue.Admit(ctx, txn, bypass)
}

// queueMayReject reports whether checkReservations applies to cmd. A follower cannot tell its rejection from the log's.
func (pr *Proposer) queueMayReject(cmd fsm.Command, from *source) bool {
	_, resumes := resumptionIn(cmd.Txn)
	return (from.restricted() && resumes) || (from.respectsQueue() && len(claimsIn(cmd.Txn)) > 0) || scheduler.ChangesBackfill(pr.View().Tree, cmd.Txn)
}

// claimsIn returns the claims of a transaction that have allocations.
func claimsIn(txn tree.Txn) []tree.ConsumerClaim {
	var all []tree.ConsumerClaim
	for _, op := range txn.Ops {
		if claim, ok := op.(tree.Claim); ok {
			all = append(all, claim.Consumers...)
		}
	}
	return slices.DeleteFunc(all, func(c tree.ConsumerClaim) bool { return len(c.Allocations) == 0 })
}

// checkQueued rejects a scheduling request that would bypass the queue, if its caller must respect it.
func (pr *Proposer) checkQueued(q *SchedulingRequest, from *source) error {
	waits := q.wait != nil && !q.wait.NoWait
	if !from.respectsQueue() || waits {
		return nil
	}
	if q.wait == nil {
		return errs.New(errs.Forbidden, nil, "you may not bypass the queue of waiting claims")
	}
	if queue := pr.queue.Load(); queue != nil && !scheduler.NewClaim(&q.Choice).IsLock() {
		return queue.Rebuilt()
	}
	return nil
}

// recent is a map that forgets its oldest entries. The zero value is ready for concurrent use.
type recent[K comparable, V any] struct {
	mu                sync.Mutex
	current, previous map[K]V
}

func (r *recent[K, V]) put(key K, value V) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil || len(r.current) >= maxRecent {
		r.current, r.previous = map[K]V{}, r.current
	}
	r.current[key] = value
}

func (r *recent[K, V]) get(key K) (V, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	value, ok := r.current[key]
	if !ok {
		value, ok = r.previous[key]
	}
	return value, ok
}
