package gate

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/sleep"
)

// raiseTimeout limits one attempt to raise the log's level.
const raiseTimeout = 2 * peer.HelloTimeout

// Pause is the delay after a failed attempt to raise the level. It doubles up to PauseMax.
const (
	Pause    = time.Second
	PauseMax = 15 * time.Second
)

// Replica is the part of package replica that a Gate uses.
type Replica interface {
	Append(entry []byte) (wait func() (replica.Applied, error))
	Leads() *replica.Term
}

// Members is the part of package roster that a Gate uses.
type Members interface {
	// CheckAllSupport queries every other member and returns nil if all of them support level. The error matches
	// errors.ErrUnsupported if a member has responded that it does not.
	CheckAllSupport(ctx context.Context, level int) error
	// Stamp returns the cluster time for a new entry.
	Stamp() (tree.Time, error)
}

// Config holds a Gate's dependencies and initial state.
type Config struct {
	Replica
	Members
	Owner   *datadir.Owner
	DataDir string
	Log     hclog.Logger
	Newest  int // highest level that this node advertises support for
	Reached int // highest level known to have been in the log
}

// Gate admits entries of a level to the log once all members support it. Its lock serializes this with
// membership changes, so that new members support every level in the log.
type Gate struct {
	Config
	// membershipLock is a channel rather than a mutex so that, in simulations, virtual time advances
	// while a goroutine waits for it.
	membershipLock chan struct{}

	reached atomic.Int64
	saveMu  sync.Mutex // serializes writes of level.json
	saving  sync.WaitGroup
}

// New returns a node's Gate.
func New(c Config) *Gate {
	g := &Gate{Config: c, membershipLock: make(chan struct{}, 1)}
	g.reached.Store(int64(c.Reached))
	return g
}

// Lock blocks membership changes and level changes until Unlock. Hold it while adding or removing a
// member, and from checking the members' support for an entry until that entry is applied.
func (g *Gate) Lock() { g.membershipLock <- struct{}{} }

// Unlock releases the lock taken by Lock.
func (g *Gate) Unlock() { <-g.membershipLock }

// Wait waits for pending writes to the data directory. Call it only after the node has stopped applying
// entries.
func (g *Gate) Wait() { g.saving.Wait() }

// Level returns the highest level of any entry applied to this data directory.
func (g *Gate) Level() int { return int(g.reached.Load()) }

// Reach records that an entry of the given level was applied. It is called from the apply goroutine.
func (g *Gate) Reach(level int) {
	if level <= g.Level() {
		return
	}
	g.reached.Store(int64(level))
	// Save the level, because log compaction may remove the entry that raised it. The write is
	// asynchronous: if it is lost, the node just queries the members again.
	record := datadir.Level{ClusterID: g.Owner.ClusterID(), Level: level}
	g.saving.Go(func() {
		g.saveMu.Lock()
		defer g.saveMu.Unlock()
		if record.Level < g.Level() {
			return // a write of a higher level is pending
		}
		if err := record.Save(g.DataDir); err != nil {
			g.Log.Warn("cannot save the log's format level", "error", err)
		}
	})
}

// RaiseToOldest raises the log to fsm.LevelOldest. The caller must have won the election and replayed its
// log, but not yet announced its leadership. Only a member that responds with a lower level prevents this,
// with the error of CheckAllSupport. A silent one must not, or a cluster that has lost a member would never serve again.
func (g *Gate) RaiseToOldest(ctx context.Context) error {
	g.Lock()
	defer g.Unlock()
	if err := g.CheckAllSupport(ctx, fsm.LevelOldest); errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if err := ctx.Err(); err != nil { // the members had no chance to respond
		return err
	}
	_, err := g.append(levelEntry(fsm.LevelOldest))
	return err
}

// RaiseToNewest raises the log to this version's level as soon as every member supports it, so that the
// state machine uses its newest rules. It retries until it succeeds or ctx ends.
func (g *Gate) RaiseToNewest(ctx context.Context) {
	lastLogged := ""
	for backoff := Pause; g.Level() < g.Newest; backoff = min(2*backoff, PauseMax) {
		attempt, cancel := context.WithTimeout(ctx, raiseTimeout)
		err := g.raise(attempt, g.Newest)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			g.Log.Info("newer features stay off until all members support the newest log format level", "level", g.Newest, "reason", err)
		}
		if !sleep.For(ctx, backoff) {
			return
		}
	}
}

// EnsureReadable returns nil if every member can decode cmd. A leader calls it before proposing cmd. If cmd is
// the first command of its level, a level entry is written first, so that the log's level can be determined
// without decoding batches.
func (g *Gate) EnsureReadable(ctx context.Context, cmd fsm.Command) error {
	level := cmd.Level()
	if level <= max(fsm.LevelOldest, g.Level()) {
		return nil
	}
	err := g.raise(ctx, level)
	if e, ok := errors.AsType[*errs.Error](err); ok && e.Code == errs.OutcomeUnknown {
		// Only the level entry's outcome is unknown. The command was not proposed, so it can be
		// retried.
		return errs.New(errs.NoLeader, e, "cannot tell yet whether all members support the log format that this change needs; try again")
	}
	return err
}

// raise raises the log to a level, provided that all members support it.
func (g *Gate) raise(ctx context.Context, level int) error {
	g.Lock()
	defer g.Unlock()
	switch {
	case g.Level() >= level:
		return nil
	case g.Leads() == nil:
		return errNotLeader()
	case g.Newest < level:
		return errs.New(errs.NotReady, nil, "this change needs log format level %d, but this node is configured to use an older level; raise or remove its --entry-level", level)
	}
	if err := g.CheckAllSupport(ctx, level); err != nil {
		return err
	}
	_, err := g.WriteLocked(levelEntry(level))
	return err
}

// Write appends an entry that is not a batch of commands, and returns its index once it is applied locally.
// The log must have the entry's level, as it does for all kinds up to fsm.LevelOldest.
func (g *Gate) Write(entry func(at tree.Time) []byte) (uint64, error) {
	g.Lock()
	defer g.Unlock()
	return g.WriteLocked(entry)
}

// WriteLocked is like Write, for a caller that has called Lock.
func (g *Gate) WriteLocked(entry func(at tree.Time) []byte) (uint64, error) {
	if g.Leads() == nil {
		return 0, errNotLeader()
	}
	return g.append(entry)
}

func (g *Gate) append(entry func(at tree.Time) []byte) (uint64, error) {
	at, err := g.Stamp()
	if err != nil {
		return 0, err
	}
	applied, err := g.Append(entry(at))()
	return applied.Index, err
}

func errNotLeader() error { return errs.New(errs.NoLeader, nil, "this node is not the leader") }

// levelEntry returns the encoder of the entry that raises the log to a level.
func levelEntry(level int) func(tree.Time) []byte {
	var secret [16]byte
	_, _ = rand.Read(secret[:]) // it never fails
	return func(at tree.Time) []byte { return fsm.EncodeLevel(at, level, secret) }
}
