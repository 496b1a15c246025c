package membership

import (
	"context"
	"errors"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/peer"
)

// retryUntilLeader runs a membership operation, and retries it while it fails with
// errs.NoLeader, which guarantees that nothing was done. It gives up when ctx ends,
// or after the timeout of a proposal.
func (m *Membership) retryUntilLeader(ctx context.Context, operation func() error) error {
	waiting, cancel := retry.WithDeadline(ctx, m.Timeout)
	defer cancel()
	for {
		changed := m.Replica.LeaderChanged()
		err := operation()
		if errs.CodeIn(err) != errs.NoLeader {
			return err
		}
		retry.Pause(waiting, changed)
		if waiting.Err() != nil {
			return err
		}
	}
}

// forwardToLeader sends a membership operation to the leader. It returns false if
// this node is the leader and must perform the operation itself.
func (m *Membership) forwardToLeader(ctx context.Context, verb peer.Verb, request any) (bool, error) {
	if err := m.Replica.Usable(); err != nil {
		return true, err
	}
	leader, self, ok := m.Replica.Leader()
	switch {
	case !ok:
		return true, errs.New(errs.NoLeader, nil, "no leader is known")
	case self:
		return false, nil
	}
	err := m.Roster.Send(ctx, leader, verb, request)
	var e *errs.Error
	if err != nil && !errors.As(err, &e) {
		err = retry.CallError(err)
	}
	return true, err
}
