package membership

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/internal/gate"
	"github.com/treenode/treenode/cluster/internal/quorum"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// rejectionLogInterval is the minimum time between log messages about the same
// rejected node.
const rejectionLogInterval = 10 * time.Minute

// MembersMax is the maximum number of servers in a configuration.
const MembersMax = 33

// Replica is the part of replica.Replica that a Membership uses.
type Replica interface {
	quorum.Replica
	View() *fsm.View
	LastIndex() uint64
	Stop(cause error)
	Stopped() <-chan struct{}
	Failure() error

	Configured() ([]raft.Server, error)
	MembersChanged() <-chan struct{}
	LookUp(id string) (found raft.Server, voters int, err error)
	HasMember(nodeID string) bool
	IsMember() bool
	AddressOf(s raft.Server) raft.ServerAddress

	Bootstrap(servers []raft.Server) error
	AddNonvoter(id, addr string) error
	AddVoter(s raft.Server) error
	DemoteVoter(id raft.ServerID) error
	RemoveServer(id raft.ServerID) error
	HandTo(ctx context.Context, to raft.Server) error
	HandToAny(ctx context.Context, servers []raft.Server) error
}

// Others is the part of roster.Roster that a Membership uses to query other nodes.
type Others interface {
	Greet(ctx context.Context, addr string) (peer.Hello, error)
	GreetNode(ctx context.Context, addr, nodeID string) (peer.Hello, error)
	GreetAll(addresses []string) (responses []peer.Hello, problems map[string]error)
	Send(ctx context.Context, addr string, verb peer.Verb, request any) error
	Absent(ctx context.Context, servers []raft.Server, last uint64) map[raft.ServerID]string
	ReportState(ctx context.Context)
	Stamp() (tree.Time, error)
	Cleared() <-chan struct{}
}

// Config holds the dependencies and settings of a Membership. Undocumented fields
// are as in cluster.Config.
type Config struct {
	Replica Replica
	Roster  Others
	Gate    *gate.Gate
	Quorum  *quorum.Quorum
	Owner   *datadir.Owner
	Self    string // this server's Raft ID
	Log     hclog.Logger

	NodeID, DataDir  string
	Network          peer.Network
	Join             []string
	BootstrapExpect  int
	NonVoter         bool
	Replaces         string
	RequireJoinToken bool
	JoinToken        string
	Level            int
	Timeout          time.Duration // for requests without a deadline

	// Hello returns this node's description of itself.
	Hello func() peer.Hello
	// Read returns a linearizable view.
	Read func(ctx context.Context) (*fsm.View, error)
	// Requester returns the user who made the request in ctx, or "" if unknown.
	Requester func(ctx context.Context) string
	// CheckDisk returns nil if this node's disk has free space and, if swift is set,
	// is not slow. A leader uses it to choose a successor.
	CheckDisk func(raftID string, swift bool) error
	// LastContact returns when a server last responded to Raft during this node's
	// term as leader, if it has. If it is nil, unreachable voters are never demoted.
	LastContact func(id raft.ServerID) (at time.Time, heard bool)
	// RemoveAfter is how long a replaced member may stay away. If it is zero, none is
	// removed.
	RemoveAfter time.Duration
	// OnDemoted is called when the leader reports that this server is a non-voter.
	// Optional.
	OnDemoted func()
	// OnMembersChanged, if not nil, is called after the configuration has changed. It must not block.
	OnMembersChanged func()
}

// Membership performs this node's part in membership changes.
type Membership struct {
	Config
	forming         atomic.Pointer[string] // why there is no configuration yet
	tokenRejected   atomic.Bool            // the last request to join failed for want of a valid join token
	foreign         foreignClusters
	lost            lostData
	awaitsRecovery  atomic.Bool          // the member that was last asked to admit this node has no majority left
	rejectionLogged map[string]time.Time // time of the last log message, by Raft ID
	// idTaken is set once Form has been refused in favor of a member. This node must not
	// take that member's place when it next restarts.
	idTaken bool
}

// New returns the Membership of a node.
func New(c Config) *Membership { return &Membership{Config: c} }
