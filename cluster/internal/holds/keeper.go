package holds

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	// scanInterval is how often the leader checks for expired claims.
	scanInterval = time.Second
	// maxClaimsPerEntry limits the claims in one log entry.
	maxClaimsPerEntry = 1000
	// writeRetryDelay is the delay before retrying a write whose outcome is unknown.
	writeRetryDelay = 100 * time.Millisecond
)

// Replica is the part of package replica that a Keeper uses.
type Replica interface {
	View() *fsm.View
	Leader() (addr string, self, ok bool)
	LeaderChanged() <-chan struct{}
	Usable() error
}

// Others is the part of package roster that a Keeper uses to reach other nodes and read the cluster
// time.
type Others interface {
	Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error)
	UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc)
	Stamp() (tree.Time, error)
}

// Config holds a Keeper's dependencies.
type Config struct {
	Replica
	Others
	// Confirm returns nil once a majority has confirmed this node's leadership, in a round that started
	// after the call.
	Confirm func(context.Context) error
	// Write appends an operation to this leader's log, never forwarding it, and returns once it is
	// applied locally. The error is an *errs.Error.
	Write func(tree.Op) error
	// Heartbeat is like Write for an empty entry, which records that the cluster is available (see
	// fsm.View.NeedsHeartbeat). Without it, idle time counts as an outage.
	Heartbeat func() error
	Log       hclog.Logger
	Observe   func(event.Event)
	// Timeout limits a renewal whose context has no deadline.
	Timeout time.Duration
}

// Keeper tracks leases and host heartbeats on the leader. On a follower it forwards renewals and
// heartbeats to the leader.
type Keeper struct {
	Config
	queue queue
	// termLock guards term and its contents. It is a channel rather than a mutex so that waiting can be
	// canceled, since it is held until a log entry is applied.
	termLock chan struct{}
	term     *term // nil while this node does not lead
	// silence is the result of the last scan, or nil before the first.
	silence atomic.Pointer[Silence]
}

// New returns a node's Keeper.
func New(c Config) *Keeper {
	k := &Keeper{Config: c, termLock: make(chan struct{}, 1)}
	k.queue.send = k.sendToLeader
	return k
}

// lock acquires termLock. It returns false if ctx has ended, so that a goroutine from an old term
// cannot act after the next term has started.
func (k *Keeper) lock(ctx context.Context) bool {
	select {
	case k.termLock <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if ctx.Err() != nil {
		k.unlock()
		return false
	}
	return true
}

func (k *Keeper) unlock() { <-k.termLock }

// Silence returns the summary of silent hosts from the last scan. It is empty if this node is not the
// leader.
func (k *Keeper) Silence() Silence {
	if s := k.silence.Load(); s != nil {
		if _, self, _ := k.Leader(); self {
			return *s
		}
	}
	return Silence{}
}

// Run releases expired claims and monitors hosts until ctx ends, which must happen when the node loses
// leadership. The first entry of the term must already be applied.
func (k *Keeper) Run(ctx context.Context) {
	t := newTerm(ctx)
	if !k.lock(ctx) {
		return
	}
	k.term = t
	k.scan(ctx, t) // the first scan starts the timers of all leases
	k.unlock()
	tick := time.NewTicker(scanInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if k.lock(ctx) {
				k.scan(ctx, t)
				k.unlock()
			}
		case <-ctx.Done():
			return // renewals check the same context
		}
	}
}

// scan releases expired claims and updates host status. The caller must hold termLock, so that no
// renewal is acknowledged while the release of its claim is undecided.
func (k *Keeper) scan(ctx context.Context, t *term) {
	now, err := k.Stamp()
	if err != nil {
		now = 0 // cluster time is unknown: expire no timed claims
	}
	timed := now
	if k.Heartbeat != nil && k.View().NeedsHeartbeat(now) {
		if err := k.Heartbeat(); err != nil {
			timed = 0 // this may be an outage; the next scan retries
		}
	}
	k.releaseExpired(ctx, t.findExpired(k.View(), timed))
	if err == nil && ctx.Err() == nil {
		k.writeHostChanges(t, now)
	}
}

func (k *Keeper) releaseExpired(ctx context.Context, e expired) {
	for ctx.Err() == nil && len(e.holds) > 0 {
		chunk := e.holds[:min(len(e.holds), maxClaimsPerEntry)]
		err := k.Write(tree.EndHolds{Holds: chunk})
		switch code := errs.CodeIn(err); {
		case err == nil:
			e.holds = e.holds[len(chunk):]
		case code == errs.NoLeader || code == errs.Busy:
			return // nothing was written; the next scan retries
		default:
			// The outcome is unknown, so write the entry again. That is safe because claims that are
			// already released are skipped.
			sleep.For(ctx, writeRetryDelay)
		}
	}
	if ctx.Err() == nil && e.byLease+e.byTime > 0 {
		k.Log.Info("released expired claims", "holder silent", e.byLease, "time over", e.byTime)
		k.Observe(event.Event{Kind: event.Silence, Count: e.byLease})
	}
}
