package membership

import (
	"context"
	"errors"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/retry"
)

// whenLed has a membership operation done by the leader, whoever that is by then: the
// code that there is none says that nothing was done. It waits for one as long as the
// context lasts, and no longer than a proposal would.
func (m *Membership) whenLed(ctx context.Context, operation func() error) error {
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

// atLeader sends a membership operation to the leader if that is another node.
// It reports whether it did.
func (m *Membership) atLeader(ctx context.Context, verb peer.Verb, request any) (bool, error) {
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
	err := m.Roster.Ask(ctx, leader, verb, request)
	var e *errs.Error
	if err != nil && !errors.As(err, &e) {
		err = retry.CallError(err)
	}
	return true, err
}
