package membership

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
)

// HandOver transfers leadership to another voter, if this node is the leader and
// there is one. Call it before Close, so that in-flight requests can continue on
// the new leader. Close may be called even if HandOver fails.
func (m *Membership) HandOver(ctx context.Context) error {
	m.Roster.ReportState(ctx)
	servers, err := m.Replica.Servers()
	if err != nil || m.Replica.Usable() != nil || m.Replica.State() != raft.Leader {
		return nil //nolint:nilerr // nothing to hand over
	}
	alone := true
	for _, s := range servers {
		alone = alone && (s.Suffrage != raft.Voter || string(s.ID) == m.Self)
	}
	if alone {
		return nil
	}
	return errs.Wrap("transferring leadership", m.Replica.HandToAny(ctx, servers))
}

// TransferLeadership transfers leadership to the server with the given Raft ID or
// node ID, or to the most up-to-date voter if id is empty. It returns once the
// transfer is complete.
func (m *Membership) TransferLeadership(ctx context.Context, id string) error {
	return m.retryUntilLeader(ctx, func() error { return m.transfer(ctx, id) })
}

func (m *Membership) transfer(ctx context.Context, id string) error {
	if forwarded, err := m.forwardToLeader(ctx, peer.VerbAdmin, roster.Admin{Op: "transfer", ID: id}); forwarded {
		return err
	}
	var err error
	if id == "" {
		servers, lookupErr := m.Replica.Servers()
		if lookupErr != nil {
			return lookupErr
		}
		err = m.Replica.HandToAny(ctx, servers)
	} else {
		s, _, lookupErr := m.Replica.LookUp(id)
		switch {
		case lookupErr != nil:
			return lookupErr
		case string(s.ID) == m.Self:
			return nil
		case s.Suffrage != raft.Voter:
			return errs.New(errs.Invalid, nil, "server %s is not a voter, so it cannot become the leader; choose a voter", s.ID)
		}
		err = m.Replica.HandTo(ctx, s)
	}
	if err != nil {
		return errs.New(errs.Busy, err, "cannot transfer leadership")
	}
	return nil
}
