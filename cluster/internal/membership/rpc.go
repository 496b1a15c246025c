package membership

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
)

// pledgeRequest asks a new node to promise that it will belong to the cluster that
// the sender is about to bootstrap.
type pledgeRequest struct {
	ClusterID string `json:"cluster_id"`
	From      string `json:"from"` // the sender's peer address
	Node      string `json:"node"` // the sender's node ID
}

// joinRequest asks the leader to add a server to the cluster.
type joinRequest struct {
	RaftID   string `json:"raft_id"`
	Peer     string `json:"peer"`
	NonVoter bool   `json:"nonvoter"`
	Replaces string `json:"replaces,omitempty"` // node ID of a member that is down and is to be replaced
	Token    string `json:"token,omitempty"`    // see jointoken.go; never logged
	// Rebuilt means that the node was a member with an earlier directory, so it is not
	// a second node that was given a member's ID by mistake.
	Rebuilt bool `json:"rebuilt,omitempty"`
}

// adminRequest is a membership operation for the leader.
type adminRequest struct {
	roster.Admin
	Join      *joinRequest      `json:"join,omitempty"`       // for "add"
	JoinToken *joinTokenRequest `json:"join_token,omitempty"` // for "join token"
}

// HandlePledge handles peer.VerbPledge.
func (m *Membership) HandlePledge(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(p pledgeRequest) error {
		if rejected := m.authorizePledge(ctx, p); rejected != nil {
			return rejected
		}
		return m.handlePledge(p)
	})
}

// HandleJoin handles peer.VerbJoin.
func (m *Membership) HandleJoin(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(j joinRequest) error {
		if rejected := m.authorizeJoin(ctx, j); rejected != nil {
			return rejected
		}
		return m.handleJoin(ctx, j)
	})
}

// HandleAdmin handles peer.VerbAdmin.
func (m *Membership) HandleAdmin(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(a adminRequest) error { return m.handleAdmin(ctx, a) })
}

func (m *Membership) handleAdmin(ctx context.Context, a adminRequest) error {
	switch a.Op {
	case "remove":
		return m.removeWithRetry(ctx, a.ID)
	case "transfer":
		return m.transfer(ctx, a.ID)
	case "add":
		if a.Join != nil {
			return m.addMember(ctx, *a.Join)
		}
	case "join token":
		if a.JoinToken != nil {
			_, err := m.changeJoinToken(ctx, *a.JoinToken)
			return err
		}
	case "spare":
		if a.DataLost {
			m.noteLostData(func(s raft.Server) bool { return string(s.ID) == a.ID || peer.NodeOf(string(s.ID)) == a.ID })
		}
		return m.confirmDispensable(ctx, a.ID)
	case "room":
		return m.CheckDisk(a.ID, a.Swift)
	case "removed":
		if a.ID != m.Self {
			return errs.New(errs.Invalid, nil, "the request reached the wrong server: %s responds at that address; check the members' peer addresses", m.Self)
		}
		go m.Replica.Stop(replica.ErrRemoved)
		return nil
	case "demoted":
		if a.ID != m.Self {
			return errs.New(errs.Invalid, nil, "the request reached the wrong server: %s responds at that address; check the members' peer addresses", m.Self)
		}
		if m.OnDemoted != nil {
			m.OnDemoted()
		}
		return nil
	}
	return errs.New(errs.Invalid, nil, "unknown operation %q", a.Op)
}
