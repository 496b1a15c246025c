package holds

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// walkInterval is how often a leader looks which claims are over.
	walkInterval = time.Second
	// endedTogether is how many claims one entry ends.
	endedTogether = 1000
	// unknownPause is how long a leader waits before it tries again to learn what became of
	// an entry.
	unknownPause = 100 * time.Millisecond
)

// Replica is this node's copy, as package replica has it.
type Replica interface {
	View() *fsm.View
	Leader() (addr string, self, ok bool)
	LeaderChanged() <-chan struct{}
	Usable() error
}

// Others are the other nodes, as package roster asks them.
type Others interface {
	Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error)
	UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc)
	Stamp() (tree.Time, error)
}

// Config is what a Keeper works with.
type Config struct {
	Replica
	Others
	// Confirm returns nil once a majority has said, to a question put from now on, that this
	// node leads.
	Confirm func(context.Context) error
	// Write has this node, as the leader, put an operation into its log, or not at all, and
	// returns once that is applied here. The error is an *errs.Error.
	Write func(tree.Op) error
	// Heartbeat is Write for an empty entry, which shows that the cluster works (see
	// fsm.View.NeedsHeartbeat). Without it, idle time counts as an outage.
	Heartbeat func() error
	Log       hclog.Logger
	Observe   func(event.Event)
	// Timeout bounds a renewal whose context has no end.
	Timeout time.Duration
}

// Keeper knows which holders are there, where its node leads, and passes on what they say
// where another one does.
type Keeper struct {
	Config
	queue queue
	// turn is a lock that is waited for as for anything else, since it is held until an entry
	// is applied: of term and all in it.
	turn chan struct{}
	term *term // nil while this node does not lead
	// silence is that of the last look; nil before the first.
	silence atomic.Pointer[Silence]
}

// New makes the Keeper of a node.
func New(c Config) *Keeper {
	k := &Keeper{Config: c, turn: make(chan struct{}, 1)}
	k.queue.send = k.pass
	return k
}

// lock takes the turn, unless the context ends first: whoever led a term that is over must
// not come behind its next one.
func (k *Keeper) lock(ctx context.Context) bool {
	select {
	case k.turn <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if ctx.Err() != nil {
		k.unlock()
		return false
	}
	return true
}

func (k *Keeper) unlock() { <-k.turn }

// Silence tells of hosts whose agents don't call, by the last look. It has none where this node
// does not lead.
func (k *Keeper) Silence() Silence {
	if s := k.silence.Load(); s != nil {
		if _, self, _ := k.Leader(); self {
			return *s
		}
	}
	return Silence{}
}

// Keep ends what is over until the context ends with the leadership. The term's first entry
// is applied.
func (k *Keeper) Keep(ctx context.Context) {
	mine := newTerm(ctx)
	if !k.lock(ctx) {
		return
	}
	k.term = mine
	k.walk(ctx, mine) // all leases begin
	k.unlock()
	tick := time.NewTicker(walkInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if k.lock(ctx) {
				k.walk(ctx, mine)
				k.unlock()
			}
		case <-ctx.Done():
			return // renewals see that, too
		}
	}
}

// walk looks once at all that may be over. The caller has the turn: no renewal is answered
// before it is known what became of the claims that it was for.
func (k *Keeper) walk(ctx context.Context, t *term) {
	now, err := k.Stamp()
	if err != nil {
		now = 0 // no claim is over by a time that nobody knows
	}
	timed := now
	if k.Heartbeat != nil && k.View().NeedsHeartbeat(now) {
		if err := k.Heartbeat(); err != nil {
			timed = 0 // this may be an outage; the next walk tries again
		}
	}
	k.endWhatIsOver(ctx, t.walk(k.View(), timed))
	if err == nil && ctx.Err() == nil {
		k.noteHosts(t, now)
	}
}

func (k *Keeper) endWhatIsOver(ctx context.Context, over over) {
	for ctx.Err() == nil && len(over.ended) > 0 {
		part := over.ended[:min(len(over.ended), endedTogether)]
		err := k.Write(tree.EndHolds{Holds: part})
		switch code := errs.CodeIn(err); {
		case err == nil:
			over.ended = over.ended[len(part):]
		case code == errs.NoLeader || code == errs.Busy:
			return // nothing was written: the next walk looks again
		default:
			// An entry behind it tells what became of it: whoever is released already is
			// passed over.
			select {
			case <-time.After(unknownPause):
			case <-ctx.Done():
			}
		}
	}
	if ctx.Err() == nil && over.silent+over.timed > 0 {
		k.Log.Info("released claims that were over", "holder silent", over.silent, "time over", over.timed)
		k.Observe(event.Event{Kind: event.Silence, Count: over.silent})
	}
}
