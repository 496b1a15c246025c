package propose

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Replica is this node's copy, as package replica has it.
type Replica interface {
	View() *fsm.View
	Append(entry []byte) (wait func() (replica.Applied, error))
	Leader() (addr string, self, ok bool)
	LeaderID() raft.ServerID
	LeaderChanged() <-chan struct{}
	Leads() *replica.Term
	Usable() error
	Stopped() <-chan struct{}
}

// Gate knows which entries all members read, as package gate does.
type Gate interface {
	Level() int
	Reads(level int, entry func(tree.Time) []byte) (bool, error)
	CommandRead(ctx context.Context, cmd fsm.Command, encoded []byte) error
}

// Others are the other nodes, as package roster asks them.
type Others interface {
	Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error)
	Greet(ctx context.Context, addr string) (peer.Hello, error)
	UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc)
	Now() tree.Time
	Stamp() (tree.Time, error)
}

// Config is what a Proposer works with. Authorize and Tracer may be nil, and are those of
// cluster.Config.
type Config struct {
	Replica
	Gate
	Others
	NodeID    string
	Newest    int // the newest level that this node says it reads
	Timeout   time.Duration
	Observe   func(event.Event)
	Authorize func(Origin, fsm.Command) error
	Tracer    Tracer
	// Lack is why this node's disk takes no more; nil for nothing. Elsewhere is whether
	// another voter's does.
	Lack func() (elsewhere bool, lack error)
	// WaitApplied blocks until a log index is applied here. Without it, the wait queue polls.
	WaitApplied func(ctx context.Context, index uint64) error
	// ReadIndex confirms the leader with a majority. Without it, a deposed leader may tell a
	// client that its claim still waits.
	ReadIndex func(context.Context) (uint64, error)
}

// Proposer brings commands into the log, here or at whichever node leads.
type Proposer struct {
	Config
	proposing atomic.Int64 // commands inside Propose
	// held is what the usual ones of them weigh, heldLarge what the packed ones do.
	held, heldLarge allowance
	// entries are on their way into the log here, forwards to the leader.
	entries, forwards lanes
	questions         chan *asking // for this node, where it leads
	leaderLevel       atomic.Pointer[leaderLevel]

	// Waiting claims have budgets of their own, so that they cannot make changes busy.
	heldWaiting, forwardedWaits allowance
	queue                       atomic.Pointer[waitqueue.Queue] // nil unless this node leads
}

// New makes the Proposer of a node. It works until the node stops.
func New(c Config) *Proposer {
	pr := &Proposer{Config: c, questions: make(chan *asking, questionsMax)}
	pr.held.most, pr.heldLarge.most = HeldBytesMax, HeldLargeBytesMax
	pr.heldWaiting.most, pr.forwardedWaits.most = 2*waitqueue.MaxBytes, maxForwardedWaits
	pr.entries = gatherLanes(batchesInFlight, c.Stopped(), pr.proposeEntry)
	pr.forwards = gatherLanes(forwardsInFlight, c.Stopped(), pr.forward)
	hard := make(chan *asking, questionsMax)
	go pr.answerQuestions(pr.questions, quickSteps, hard)
	go pr.answerQuestions(hard, 0, nil)
	return pr
}

// Stats are the commands on their way, and what they weigh; see cluster.Stats.
type Stats struct {
	Proposing, Queued, Forwarding                int
	ProposingBytes, QueuedBytes, ForwardingBytes int64
	// Waiting are the claims that wait for their turn, on a leader.
	Waiting int
	// WaitingBytes is the approximate memory of the waiting requests here and, on a leader, of the queue.
	WaitingBytes int64
}

// Stats returns them as they are now.
func (pr *Proposer) Stats() Stats {
	waiting, waitingBytes := 0, pr.heldWaiting.held.Load()
	if q := pr.queue.Load(); q != nil {
		waiting, waitingBytes = q.Len(), waitingBytes+q.Bytes()
	}
	return Stats{
		Proposing: int(pr.proposing.Load()), Queued: len(pr.entries.usual.queue), Forwarding: len(pr.forwards.usual.queue),
		ProposingBytes: pr.held.held.Load() + pr.heldLarge.held.Load(),
		QueuedBytes:    pr.entries.usual.waiting.held.Load(), ForwardingBytes: pr.forwards.usual.waiting.held.Load(),
		Waiting: waiting, WaitingBytes: waitingBytes,
	}
}
