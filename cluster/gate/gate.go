package gate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A program halts at a kind of entry that it does not know (see fsm.Level). So
// before an entry above the first level is proposed, every member has to say
// that it reads that level; once there is one in the log, only such members are
// taken in. A member that does not answer may have an older program by now, or
// be given one: it counts as one that does not know.
//
// So an entry of a level in the log says for good that all members read it: whoever
// has applied one asks nobody any more (Reads).

// raiseTimeout bounds one attempt to bring a level into the log.
const raiseTimeout = 2 * peer.HelloTimeout

// Pause is the one after an attempt that failed, doubled up to PauseMax.
const (
	Pause    = time.Second
	PauseMax = 15 * time.Second
)

// Replica is this node's copy, as package replica has it.
type Replica interface {
	Append(entry []byte) (wait func() (replica.Applied, error))
	Leads() *replica.Term
	Stopped() <-chan struct{}
}

// Members are the others, as package roster has them.
type Members interface {
	// AllRead asks each other member now.
	AllRead(ctx context.Context, level int) error
	// Stamp is the time for an entry.
	Stamp() (tree.Time, error)
}

// Config is what a Gate works with.
type Config struct {
	Replica
	Members
	Owner   *datadir.Owner
	DataDir string
	Log     hclog.Logger
	Newest  int // the newest level that this node says it reads
	Reached int // the newest that the log has had, as far as is known
}

// Gate lets entries of a level into the log once all members read it, and members into the
// cluster that read what is there.
type Gate struct {
	Config
	// turn is a lock that is waited for as for anything else: in a simulation, time goes
	// on meanwhile.
	turn chan struct{}

	reached atomic.Int64
	writing sync.Mutex // of level.json
	saving  sync.WaitGroup

	mu sync.Mutex
	// The newest attempt of a leader to bring a level into the log.
	term  uint64
	level int
	done  chan struct{}
	next  time.Time     // no other one before
	pause time.Duration // after it
}

// New makes the Gate of a node.
func New(c Config) *Gate {
	g := &Gate{Config: c, turn: make(chan struct{}, 1)}
	g.reached.Store(int64(c.Reached))
	return g
}

// Lock keeps the members and the levels in the log as they are, until Unlock. Whoever adds or
// removes a member holds it, and so does whoever writes an entry that all members have to read,
// from the question until the entry is applied.
func (g *Gate) Lock() { g.turn <- struct{}{} }

// Unlock ends it.
func (g *Gate) Unlock() { <-g.turn }

// Wait waits for what is being written into the data directory. Nothing is applied any more.
func (g *Gate) Wait() { g.saving.Wait() }

// Level is the highest level of an entry that was applied to this
// directory.
func (g *Gate) Level() int { return int(g.reached.Load()) }

// Reach notes that an entry of a level was applied. It is called from the
// goroutine that applies.
func (g *Gate) Reach(level int) {
	if level <= g.Level() {
		return
	}
	g.reached.Store(int64(level))
	// A snapshot may take the entry out of the log. Nothing waits for the disk: a
	// node that forgets asks the others again.
	record := datadir.Level{ClusterID: g.Owner.ClusterID(), Level: level}
	g.saving.Go(func() {
		g.writing.Lock()
		defer g.writing.Unlock()
		if record.Level < g.Level() {
			return // another one is on its way
		}
		if err := record.Save(g.DataDir); err != nil {
			g.Log.Warn("the note about which kinds of entries the log has can't be written", "error", err)
		}
	})
}

// Reads reports whether every member reads entries up to a level, for a leader that
// is about to propose one. It brings the level into the log by the entry given,
// which changes nothing. The first time in a term that takes as long as the
// members need to answer; later attempts go on beside, with growing pauses.
//
// The error says that this node does not lead, or not yet surely.
func (g *Gate) Reads(level int, entry func(tree.Time) []byte) (bool, error) {
	if g.Level() >= level {
		return true, nil
	}
	if g.Config.Newest < level {
		return false, nil
	}
	l := g.Leads()
	if l == nil {
		return false, errs.New(errs.NoLeader, replica.ErrNotLeader, "whether all members read this is not known yet")
	}
	g.mu.Lock()
	first := g.term != l.Number || g.level != level
	if first {
		g.term, g.level, g.done, g.next, g.pause = l.Number, level, nil, time.Time{}, Pause
	}
	if g.done == nil || signal.Closed(g.done) && time.Now().After(g.next) {
		g.done = make(chan struct{})
		go g.raise(level, entry, g.done)
	}
	done := g.done
	g.mu.Unlock()
	if first {
		select {
		case <-done:
		case <-g.Stopped():
		case <-time.After(raiseTimeout):
		}
	}
	return g.Level() >= level, nil
}

// raise is one attempt.
func (g *Gate) raise(level int, entry func(tree.Time) []byte, done chan<- struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), raiseTimeout)
	defer cancel()
	_, err := g.Write(ctx, level, entry)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil {
		g.Log.Info("the log keeps to the kinds of entries that all members read", "level", level, "reason", err, "again", g.pause)
		g.next = time.Now().Add(g.pause)
		g.pause = min(2*g.pause, PauseMax)
	}
}

// targets are the levels that a leader brings into the log by itself, the best first. The
// second has the third rules: a cluster uses them even while a member reads nothing newer.
var targets = [...]int{fsm.Level, fsm.LevelCordons}

// KeepNewest brings a note of this program's level into the log as soon as every
// member reads it, so that the state machine goes by its newest rules.
func (g *Gate) KeepNewest(ctx context.Context) {
	told := ""
	for pause := Pause; ; pause = min(2*pause, PauseMax) {
		err := g.raiseToNewest(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != told {
			told = err.Error()
			g.Log.Info("the state machine keeps to its older rules until all members read the newest entries", "level", fsm.Level, "reason", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// raiseToNewest writes the best target that all members read. The error tells why that is not
// the best one that this node may use.
func (g *Gate) raiseToNewest(ctx context.Context) (first error) {
	for _, level := range targets {
		if g.Level() >= level {
			break
		}
		if g.Config.Newest < level {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, raiseTimeout)
		_, err := g.Write(attempt, level, func(at tree.Time) []byte { return fsm.EncodeLevel(at, level) })
		cancel()
		if err == nil {
			break
		}
		if first == nil {
			first = err
		}
	}
	return first
}

// BeginByNewest is one attempt of KeepNewest, before anything is changed in a new
// cluster. The caller leads, but does not say so yet.
func (g *Gate) BeginByNewest(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, peer.HelloTimeout)
	defer cancel()
	g.Lock()
	defer g.Unlock()
	at, err := g.Stamp()
	for _, level := range targets {
		if err != nil || g.Level() >= level {
			return
		}
		if g.allRead(ctx, level) != nil {
			continue
		}
		if _, err := g.Append(fsm.EncodeLevel(at, level))(); err != nil {
			g.Log.Debug("a new cluster begins by the older rules", "reason", err)
		}
		return
	}
}

// CommandRead returns nil if every member reads the command, which encoded is, for a
// leader that is about to propose it. Where it is the first of its level, a note of
// the level comes into the log before it: nobody has to look into batches.
func (g *Gate) CommandRead(ctx context.Context, cmd fsm.Command, encoded []byte) error {
	level := cmd.Level()
	if fsm.IsPacked(encoded) {
		level = max(level, fsm.LevelRules)
	}
	if level == fsm.LevelFirst || g.Level() >= level {
		return nil
	}
	_, err := g.Write(ctx, level, func(at tree.Time) []byte { return fsm.EncodeLevel(at, level) })
	var e *errs.Error
	if errors.As(err, &e) && e.Code == errs.OutcomeUnknown {
		// Of the note, not of the command, which was not proposed.
		return errs.New(errs.NoLeader, e, "whether all members read this is not known yet")
	}
	return err
}

// allRead returns nil if every member reads entries up to the level. Whoever
// proposes on the strength of it holds g.changing meanwhile, so that no member
// is taken in between.
func (g *Gate) allRead(ctx context.Context, level int) error {
	if g.Level() >= level {
		return nil
	}
	if g.Config.Newest < level {
		return errs.New(errs.NotReady, nil, "this node is told not to use entries of level %d", level)
	}
	return g.Members.AllRead(ctx, level)
}

// Write puts an entry of a level above the first into the log, if all
// members read that, and returns its index once it is applied here.
func (g *Gate) Write(ctx context.Context, level int, entry func(at tree.Time) []byte) (uint64, error) {
	g.Lock()
	defer g.Unlock()
	return g.WriteLocked(ctx, level, entry)
}

// WriteLocked is propose for a caller that holds g.changing.
func (g *Gate) WriteLocked(ctx context.Context, level int, entry func(at tree.Time) []byte) (uint64, error) {
	if g.Leads() == nil {
		return 0, errs.New(errs.NoLeader, nil, "this node does not lead")
	}
	if err := g.allRead(ctx, level); err != nil {
		return 0, err
	}
	at, err := g.Stamp()
	if err != nil {
		return 0, err
	}
	applied, err := g.Append(entry(at))()
	return applied.Index, err
}
