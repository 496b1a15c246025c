package memory

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/memlimit"
	"github.com/treenode/treenode/internal/sleep"
)

// The values of peer.Hello.Memory.
const (
	enough     = "enough"
	low        = "low" // the node warns
	nearlyFull = "nearly_full"
	full       = "full"
)

const (
	// The leader asks the voters every checkInterval, and every lowCheckInterval while one of them warns.
	checkInterval    = time.Second
	lowCheckInterval = 200 * time.Millisecond
	// transferDelay is how long a leader is full before it transfers leadership. A burst of requests ends sooner.
	transferDelay = 3 * time.Second
	// nearlyFullPercent is the share of its memory from which a follower does not replace a full leader. It is
	// well below memlimit.RecoveredPercent, so that nodes of equal size keep their leader.
	nearlyFullPercent = 60
)

// Replica is this node's Raft server. Package replica implements it.
type Replica interface {
	Servers() ([]raft.Server, error)
	IsSelf(raft.Server) bool
	HandToAny(context.Context, []raft.Server) error
}

// Config holds the dependencies of a Guard. All are required.
type Config struct {
	Replica Replica
	NodeID  string
	// LowPercent is as cluster.Config.LowMemoryPercent.
	LowPercent func() int
	// Greet fetches another node's description, within peer.HelloTimeout.
	Greet func(ctx context.Context, addr string) (peer.Hello, error)
	Log   hclog.Logger
}

// Guard decides whether the leader may let the state grow. It is safe for concurrent use.
type Guard struct {
	Config
	isFull atomic.Bool
	// fullFollowers is nil unless a majority needs some of the followers that are full.
	fullFollowers atomic.Pointer[[]string]
	// baseline is nil until a change is checked during the current shortage.
	baseline atomic.Pointer[counts]
	// followersFree is survey.free of the last survey.
	followersFree atomic.Int64

	mu       sync.Mutex
	removals map[tree.UUID]time.Time // when each large removal was admitted, by request ID
}

// Rating returns this node's peer.Hello.Memory.
func (g *Guard) Rating() string {
	percent := g.LowPercent()
	isFull := g.isFull.Load()
	if percent >= memlimit.FullPercent || (isFull && percent >= memlimit.RecoveredPercent) {
		g.isFull.Store(true)
		return full
	}
	if isFull {
		g.isFull.Store(false)
	}
	switch {
	case percent >= nearlyFullPercent:
		return nearlyFull
	case percent > 0:
		return low
	}
	return enough
}

// FullNodes returns the IDs of the nodes because of which this node, as the leader, refuses growth.
func (g *Guard) FullNodes() (ids []string) {
	if g.Rating() == full {
		ids = append(ids, g.NodeID)
	}
	if followers := g.fullFollowers.Load(); followers != nil {
		ids = append(ids, *followers...)
	}
	return ids
}

// Refusal returns errs.MemoryFull if the cluster is short of memory, and otherwise nil.
func (g *Guard) Refusal() error {
	ids := g.FullNodes()
	if ids == nil {
		return nil
	}
	return errs.New(errs.MemoryFull, nil, "the cluster accepts no new data, because memory is short on %s; "+
		"delete what is not needed, or give the nodes more memory (see docs/operating/troubleshooting.md, \"Memory is full\")", strings.Join(ids, ", "))
}

// Lead follows the voters' memory until ctx, the context of this node's term, ends.
func (g *Guard) Lead(ctx context.Context) {
	defer g.fullFollowers.Store(nil)
	g.baseline.Store(nil)
	transferAt, refusing := time.Now().Add(transferDelay), false
	for {
		s := g.survey(ctx)
		if ctx.Err() != nil {
			return
		}
		g.fullFollowers.Store(s.neededFull())
		g.followersFree.Store(s.free)
		refusing = g.noteShortage(refusing)
		if g.Rating() != full {
			transferAt = time.Now().Add(transferDelay)
		} else if s.canReplaceLeader() && time.Now().After(transferAt) {
			g.Log.Warn("this node is short of memory, so it asks a voter with more to lead")
			if err := g.Replica.HandToAny(ctx, s.successors); err != nil && ctx.Err() == nil { // a transfer ends ctx
				g.Log.Warn("leadership was not transferred; will retry", "error", err)
			}
			transferAt = time.Now().Add(transferDelay)
		}
		interval := checkInterval
		if s.warns {
			interval = lowCheckInterval
		}
		if !sleep.For(ctx, interval) {
			return
		}
	}
}

// noteShortage logs the start and the end of a shortage, and reports whether there is one.
func (g *Guard) noteShortage(wasShort bool) bool {
	ids := g.FullNodes()
	if ids == nil {
		g.baseline.Store(nil)
	}
	switch {
	case ids != nil && !wasShort:
		g.Log.Warn("the cluster refuses new data, because memory is short: delete data, or give the nodes more memory", "nodes", strings.Join(ids, ","))
	case ids == nil && wasShort:
		g.Log.Info("the cluster accepts new data again")
	}
	return ids != nil
}

// A survey is what the leader has learned from the other voters.
type survey struct {
	voters int // including the leader
	// full has the IDs of the followers that are full, and notFull counts the others that have responded.
	full    []string
	notFull int
	// successors have room, and would guard it as leaders.
	successors []raft.Server
	warns      bool
	// free is the least free memory that a follower has reported, or 0.
	free int64
}

func (g *Guard) survey(ctx context.Context) survey {
	servers, _ := g.Replica.Servers() // nil on error
	voters := slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	hellos := make([]peer.Hello, len(voters))
	var wg sync.WaitGroup
	for i, voter := range voters {
		if !g.Replica.IsSelf(voter) {
			wg.Go(func() { hellos[i], _ = g.Greet(ctx, string(voter.Address)) }) // a silent voter has no room to offer
		}
	}
	wg.Wait()
	s := survey{voters: len(voters)}
	for i, h := range hellos {
		if h.RaftID == string(voters[i].ID) {
			s.add(voters[i], h)
		}
	}
	return s
}

func (s *survey) add(voter raft.Server, h peer.Hello) {
	s.warns = s.warns || h.Memory != enough
	if h.FreeMemory > 0 && (s.free == 0 || h.FreeMemory < s.free) {
		s.free = h.FreeMemory
	}
	switch h.Memory {
	case full:
		s.full = append(s.full, h.NodeID)
		return
	case enough, low:
		s.successors = append(s.successors, voter)
	}
	s.notFull++
}

// neededFull returns the full followers, or nil if the leader has a majority without them.
func (s *survey) neededFull() *[]string {
	if s.full == nil || s.notFull+1 > s.voters/2 {
		return nil
	}
	return &s.full
}

func (s *survey) canReplaceLeader() bool {
	return len(s.successors) > s.voters/2
}
