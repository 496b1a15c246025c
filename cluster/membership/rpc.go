package membership

import (
	"context"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/roster"
)

// pledge asks a new node to belong to the cluster that the sender is about to
// bootstrap.
type pledge struct {
	ClusterID string `json:"cluster_id"`
	From      string `json:"from"` // the sender's peer address
	Node      string `json:"node"` // the sender's node id
}

// join asks to be taken in.
type join struct {
	RaftID   string `json:"raft_id"`
	Peer     string `json:"peer"`
	NonVoter bool   `json:"nonvoter"`
	Replaces string `json:"replaces,omitempty"` // node id of a member that is down, whose place it takes
	Token    string `json:"token,omitempty"`    // see jointoken.go; never logged
}

// admin is a membership operation for the leader.
type admin struct {
	roster.Admin
	Join      *join             `json:"join,omitempty"`       // of "add"
	JoinToken *joinTokenRequest `json:"join_token,omitempty"` // of "join token"
}

// AnswerPledge answers peer.VerbPledge.
func (m *Membership) AnswerPledge(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(p pledge) error {
		if refused := m.admitsPledge(ctx, p); refused != nil {
			return refused
		}
		return m.takePledge(p)
	})
}

// AnswerJoin answers peer.VerbJoin.
func (m *Membership) AnswerJoin(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(j join) error {
		if refused := m.admitsJoin(ctx, j); refused != nil {
			return refused
		}
		return m.join(ctx, j)
	})
}

// AnswerAdmin answers peer.VerbAdmin.
func (m *Membership) AnswerAdmin(ctx context.Context, body []byte) ([]byte, error) {
	return roster.Handle(body, func(a admin) error { return m.administer(ctx, a) })
}

func (m *Membership) administer(ctx context.Context, a admin) error {
	switch a.Op {
	case "remove":
		return m.removeSurely(ctx, a.ID)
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
		return m.spare(ctx, a.ID)
	case "room":
		return m.HasRoom(a.ID, a.Swift)
	case "removed":
		if a.ID != m.Self {
			return errs.New(errs.Invalid, nil, "this is server %s", m.Self)
		}
		go m.Replica.Stop(replica.ErrRemoved)
		return nil
	}
	return errs.New(errs.Invalid, nil, "unknown operation %q", a.Op)
}
