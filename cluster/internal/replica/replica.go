package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/cluster/internal/raftfix"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/snapstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/signal"
)

// Config is the part of cluster.Config that a replica needs; see there for the
// fields. All are required, except those for which nil means none.
type Config struct {
	NodeID, DataDir string
	Network         peer.Network
	Logger          hclog.Logger
	Observe         func(event.Event)
	Timing          Timing

	RaftLog                         logstore.Engine
	SnapshotThreshold, TrailingLogs uint64
	ObserveLog                      func(op logstore.Op, d time.Duration)
	WrapLog                         func(logstore.Inner) logstore.Inner
	Keys                            *atrest.Ring
	StepHook                        tree.StepHook
	EntryHook                       func(feed.Entry, *fsm.View)

	AuditDir       string
	AuditFileBytes int64
	AuditFiles     int
	AuditSpare     bool
}

// Hooks connect a replica to its owner. Applied and Restored are called from the
// goroutine that applies entries, possibly before Start has returned.
type Hooks struct {
	// Applied is called for each entry that changed the state, before any waiter
	// for its index is woken.
	Applied func(index uint64, entry []byte)
	// Restored is called when a snapshot has replaced the state.
	Restored func()
	// Lead is called in its own goroutine when this node wins an election. The
	// context is canceled when leadership ends. Lead must commit the term's first
	// entry and then call Confirm.
	Lead func(context.Context)
	// Cleared is closed once this server may vote and accept entries.
	Cleared <-chan struct{}
	// Flush and Follows are as in raftfix.Hooks.
	Flush   func() time.Duration
	Follows func(term uint64, s raft.Server) bool
	// ShortOfDisk reports whether deleting old entries could relieve the disk. It may be nil.
	ShortOfDisk func() bool
}

// Replica is this server's copy of the state. It is safe for concurrent use.
// Methods that use Raft may be called only after Start has returned.
type Replica struct {
	config Config
	hooks  Hooks
	owner  *datadir.Owner
	id     string // Raft ID
	log    hclog.Logger

	machine *fsm.Machine
	audit   auditLog // nil if auditing is off
	// auditLimiter limits the rate of AuditRequest.
	auditLimiter *rate.Limiter
	feed         *feed.Feed
	raft         *probedRaft
	store        *logstore.Store
	ahead        *logstore.Ahead
	applied      appliedIndex
	sizes        entrySizes
	// termAtOpen is the term that was on disk. This replica can lead only later ones.
	termAtOpen uint64

	// dryRunMu serializes LoggedView. lastDryRun is its cache, which is dropped when the state
	// changes, so that it keeps no old version in memory.
	dryRunMu   sync.Mutex
	lastDryRun atomic.Pointer[dryRun]

	followers       raftfix.Followers
	transport       raftfix.Transport
	addresses       addressOverrides
	failedTransfers failedTransfers
	snapshots       *snapstore.Store
	// committed is signaled after an entry is applied. commitAwaited is signaled
	// when a reader on a follower is waiting for this node's commit index.
	committed, commitAwaited chan struct{}
	membersChanged           chan struct{}

	leaderTerm    atomic.Pointer[Term]
	leaderChanged signal.Broadcast

	// logged counts the bytes of applied entries. The other two hold its value at
	// the capture of the most recently started and most recently completed
	// snapshot.
	logged, loggedAtSnapshotStart, loggedAtLastSnapshot atomic.Uint64
	unthrottled                                         chan struct{} // closed to stop throttling snapshots
	unthrottleOnce                                      sync.Once

	opened   chan struct{} // closed once raft is set
	member   atomic.Bool   // this server has appeared in an applied configuration
	stopOnce sync.Once
	stopped  chan struct{}
	failed   chan struct{}
	cause    error         // why the node stopped; set before stopped is closed
	raftDone chan struct{} // closed once all of Raft's goroutines have exited
}

// New returns the replica for owner's data directory. It opens and starts nothing.
func New(config Config, owner *datadir.Owner) *Replica {
	return &Replica{
		config: config, owner: owner, id: owner.RaftID(),
		log:     config.Logger.With("node", config.NodeID),
		machine: fsm.New(config.StepHook), auditLimiter: rate.NewLimiter(auditRequestRate, auditRequestBurst),
		feed:   feed.New(0),
		sizes:  entrySizes{byIndex: map[uint64]int{}},
		opened: make(chan struct{}), stopped: make(chan struct{}), failed: make(chan struct{}),
		raftDone: make(chan struct{}), unthrottled: make(chan struct{}),
		membersChanged: make(chan struct{}, 1), committed: make(chan struct{}, 1), commitAwaited: make(chan struct{}, 1),
	}
}

func (r *Replica) observe(e event.Event) {
	if r.config.Observe != nil {
		r.config.Observe(e)
	}
}

// Open opens the files on disk, and reports whether the server has existing Raft
// state. Call Close afterwards, even if Open fails.
func (r *Replica) Open() (hasLog bool, err error) {
	dir := r.config.DataDir
	path, engine, err := datadir.LogAt(dir, r.config.RaftLog)
	if err != nil {
		return false, errs.WrapDirectoryError(err)
	}
	if err := datadir.CheckLogExists(path, engine, r.owner.Identity()); err != nil {
		return false, errs.New(errs.Invalid, err, "data directory %s", dir)
	}
	r.store, err = logstore.Open(path, logstore.Options{
		Engine:       engine,
		StallTimeout: r.config.Timing.Stall,
		OnFailure:    r.Stop,
		Observe:      r.config.ObserveLog,
		Wrap:         r.config.WrapLog,
		Keys:         r.config.Keys,
	})
	if err != nil {
		return false, r.openFailure(err)
	}
	r.snapshots, err = snapstore.Open(dir, r.log.Named("snapshot"), r.config.Keys, r.Stop)
	if err == nil {
		err = r.snapshots.CheckNoGap(r.store)
	}
	if err != nil {
		return false, errs.New(errs.Invalid, err, "data directory %s", dir)
	}
	if err := r.openAudit(); err != nil {
		return false, err
	}
	r.ahead = logstore.NewAhead(newLogCache(r.store), r.leadsOtherVoters)
	if err := raftfix.UndoPartialBootstrap(raftfix.Storage{Log: r.store, Stable: r.store, Snapshots: r.snapshots}); err != nil {
		return false, errs.New(errs.Invalid, err, "data directory %s", dir)
	}
	hasLog, err = raft.HasExistingState(r.store, r.store, r.snapshots)
	if err != nil {
		return false, errs.New(errs.Invalid, err, "data directory %s", dir)
	}
	r.termAtOpen, _ = r.store.GetUint64([]byte(raftfix.KeyTerm)) // 0 if none is set; Raft reports any failure as it starts
	return hasLog, nil
}

// Start starts Raft, which restores the state and may apply entries before this returns.
func (r *Replica) Start(hooks Hooks) error {
	trailingBytes, err := readTrailingBytes()
	if err != nil {
		return r.openFailure(err)
	}
	r.hooks = hooks
	r.config.Network.SetServer(r.id)
	// The log and snapshot stores report corruption to the node themselves.
	storage := raftfix.Storage{Log: r.ahead, Stable: r.store, Snapshots: r.snapshots, Failed: r.Stop, MayVote: r.mayVote}
	r.transport = raftfix.NewTransport(r.config.Network, r.config.Timing.Stall, r.log, raftfix.Hooks{
		Written: r.ahead.Written, Sends: r.replicatesTo, Stopped: r.stopped, Cleared: hooks.Cleared, AddressOf: r.addresses.resolve, Answered: r.observeResponse,
		HandOver: r.config.Timing.Election, Flush: hooks.Flush, Follows: hooks.Follows,
	})
	// Raft closes the transport only after a successful start and shutdown, and it
	// may hang forever after corruption.
	go func() {
		<-r.stopped
		_ = r.transport.Close() // never fails
	}()
	notifyCh := make(chan bool, 16)
	raftConfig := r.config.raftConfig(r.id, notifyCh)
	raftConfig.Logger = raftfix.Quiet(raftConfig.Logger, r.stopped)
	started, err := r.startRaft(raftConfig, &storage)
	r.raft = started
	if err == nil && r.Failure() != nil { // Raft fell back on an older snapshot
		err = raftfix.ErrNoStart
	}
	if err != nil {
		return r.openFailure(err)
	}
	close(r.opened)
	r.observeLeader()
	go r.watchLeadership(notifyCh)
	go r.scrub()
	go r.snapshotBySize()
	go r.trimLog(storage.Log, trailingBytes)
	return nil
}

// openFailure returns the error for a failed Open or Start. If the node was stopped
// meanwhile, that cause takes precedence over err.
func (r *Replica) openFailure(err error) error {
	if cause := r.Failure(); cause != nil {
		err = cause
	}
	code := errs.Invalid
	if datadir.AsCorruption(err) == nil && errors.Is(err, raftfix.ErrNoStart) {
		code = errs.Internal
	}
	return errs.New(code, err, "data directory %s", r.config.DataDir)
}

// Close shuts Raft down, calls waitForWriters to wait for other writers to the
// directory, and closes what Open opened. Call it once, after Stop.
func (r *Replica) Close(waitForWriters func()) error {
	err := r.shutdownRaft()
	waitForWriters()
	if r.ahead != nil {
		r.ahead.Close()
	}
	err = errors.Join(err, r.closeAudit())
	if r.store != nil {
		err = errors.Join(err, r.store.Close())
	}
	return err
}
