package api

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

var _ Node = (*cluster.Node)(nil)

// Node is the part of cluster.Node that this package uses. All methods may be called concurrently, and
// every error is a *cluster.Error.
type Node interface {
	// Propose executes a command on the cluster. A rejection is returned in the result, not as an
	// error.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// Choose has the leader find resources and claim them; see cluster.Node.
	Choose(ctx context.Context, q cluster.Question) (fsm.Result, error)
	// Renew renews the leases of the consumers; see cluster.Node.
	Renew(ctx context.Context, consumers []tree.UUID) (cluster.Renewed, error)
	// Beat records a heartbeat from a host's agent; see cluster.Node.
	Beat(ctx context.Context, b cluster.Beat) error
	// ChooseInTurn is like Choose, but waits in the queue; see cluster.Node.
	ChooseInTurn(ctx context.Context, q cluster.Question, t cluster.Turn) (fsm.Result, *cluster.Waiting, error)
	// Changes returns the next page of changes after an index. The error may be feed.ErrGone.
	Changes(after uint64) (feed.Page, error)
	// Changed returns what the request executed at index changed, or nil if that is no longer known.
	Changed(ctx context.Context, index uint64, requestID tree.UUID) *tree.Touched
	// RequestID generates an ID for a command that has none.
	RequestID() (tree.UUID, error)
	// Now returns the cluster's time.
	Now() tree.Time
	// Read returns a view that satisfies the consistency level. Only cluster.Session uses index.
	Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error)
	// Status returns the node's local status, without contacting other members.
	Status() cluster.Status
	// ClusterID and LeaderAPI return the two fields of Status that every response needs.
	ClusterID() string
	LeaderAPI() string
	// Members queries the status of every member.
	Members(ctx context.Context) ([]cluster.Member, error)
	// AddMember adds the server at the peer address to the cluster.
	AddMember(ctx context.Context, raftID, peer string, voter bool) error
	// RemoveMember removes a member by node ID or Raft ID.
	RemoveMember(ctx context.Context, id string) error
	// NoteRequest adds a request that has no Raft log entry to the node's audit log.
	NoteRequest(o cluster.Origin, what, outcome string)
	// TransferLeadership transfers leadership to a member or, if to is empty, to the most up-to-date
	// voter.
	TransferLeadership(ctx context.Context, to string) error
	// MakeJoinToken creates a token that lets a node join, and also returns its secret.
	MakeJoinToken(ctx context.Context, node string, life time.Duration) (cluster.JoinToken, string, error)
	// RevokeJoinToken removes a token.
	RevokeJoinToken(ctx context.Context, id string) error
	// JoinTokens lists the tokens.
	JoinTokens(ctx context.Context) ([]cluster.JoinToken, error)
	// Ready returns nil if the node knows a leader and has caught up.
	Ready(ctx context.Context) error
	// Digest returns the SHA-256 of the view's tree in its canonical form.
	Digest(ctx context.Context, v *fsm.View) ([32]byte, error)
}
