package notify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

const (
	scanInterval = 2 * time.Second
	// A message waits until no event has been added for settleTime, but no longer than maxDelay.
	settleTime = 10 * time.Second
	maxDelay   = 2 * time.Minute
	// minPause separates two messages. It doubles with each failure up to maxPause, which is well within an idle notice's time.
	minPause = 30 * time.Second
	maxPause = 4 * time.Minute
	// retryTime is how long an event is retried. A receiver that is only slow posts every attempt.
	retryTime = 30 * time.Minute
	// forgetAfter is how long an event must be over to be reported again, so that a GPU that comes and goes is reported once.
	forgetAfter = time.Hour
)

// Node is the part of cluster.Supervised that a Notifier uses.
type Node interface {
	Read(ctx context.Context, level cluster.Level, index uint64) (*cluster.View, error)
	Stats() cluster.Stats
	Now() tree.Time
}

// Config describes a node's webhook.
type Config struct {
	// File has the address. If Optional is set, a missing file turns the messages off, and is not an error.
	File     string
	Optional bool
	NodeID   string
	// Backups returns the status of the node's automatic backups. It is nil if they are off.
	Backups func() *wire.Backups
	// Certificates returns the certificates that the node uses now. It may be nil.
	Certificates func() []peer.Certificate
	Logger       hclog.Logger
}

// Notifier posts the messages of one node. It is safe for concurrent use.
type Notifier struct {
	config   Config
	testing  sync.Mutex // limits the test messages to one at a time
	reloader reloader.Reloader

	mu      sync.Mutex
	address string // the last valid one; empty if there is none, or the messages are off
	postErr error

	// Only Run uses the other fields.
	term     uint64                 // the leader's term whose first state has been read, or 0
	reported map[eventKey]time.Time // when each reported event was last true
	pending  map[eventKey]time.Time // when each unreported event was first seen
	unheard  map[string]time.Time   // see scan.addDeadNodes
	vanished vanishedGPUs
	nextPost time.Time
	backoff  time.Duration // the pause after the last failure, or 0
}

// New returns a Notifier. To start it, call Run and watch its Reloader. An invalid file must not stop a node, so
// it counts as a failed reload.
func New(c Config) *Notifier {
	n := &Notifier{config: c, reported: map[eventKey]time.Time{}}
	n.reloader = reloader.Reloader{Name: "webhook", Read: n.read, Report: func(_ bool, err error) {
		if err != nil {
			c.Logger.Error("cannot load the webhook's file; the previous address, if any, stays in use", "error", err)
		}
	}}
	_, _ = n.reloader.Poll(true) // Report gets the results
	return n
}

// Reloader returns the reloader of the file with the address.
func (n *Notifier) Reloader() *reloader.Reloader { return &n.reloader }

func (n *Notifier) read() (reloader.Version, error) {
	address, err := readAddress(n.config.File)
	if n.config.Optional && errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	apply := func() error {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.address, n.postErr = address, nil
		return nil
	}
	return reloader.Version{Content: []byte(address), Apply: apply}, err
}

func (n *Notifier) currentAddress() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.address
}

// send posts a message, and keeps the outcome for Status.
func (n *Notifier) send(ctx context.Context, address, text string) error {
	err := post(ctx, address, text)
	n.mu.Lock()
	defer n.mu.Unlock()
	if address == n.address && !errors.Is(ctx.Err(), context.Canceled) {
		n.postErr = err
	}
	return err
}

// Test posts a test message at once, whether or not the node leads.
func (n *Notifier) Test(ctx context.Context) error {
	if !n.testing.TryLock() {
		return errors.New("the node is still posting another test message")
	}
	defer n.testing.Unlock()
	_, _ = n.reloader.Poll(true) // Failure also has an error that was reported before
	if err := n.reloader.Failure(); err != nil {
		return err
	}
	if address := n.currentAddress(); address != "" {
		return n.send(ctx, address, "This is a test message from treenode. Node "+literal(n.config.NodeID)+" can post to this chat.")
	}
	return fmt.Errorf("the node has no webhook: put the address into %s on its machine", n.config.File)
}

// Run posts messages until ctx is done.
func (n *Notifier) Run(ctx context.Context, node Node) {
	for {
		if err := n.step(ctx, node, time.Now()); err != nil && ctx.Err() == nil {
			n.config.Logger.Warn("cannot post a message to the webhook", "error", err)
		}
		if !sleep.For(ctx, scanInterval) {
			return
		}
	}
}

// step scans the node, and posts a message if one is due.
func (n *Notifier) step(ctx context.Context, node Node, now time.Time) error {
	address := n.currentAddress()
	if address == "" {
		n.term = 0
		return nil
	}
	events := n.findEvents(ctx, node, now)
	if len(events) == 0 {
		n.backoff = 0
	}
	if settled := n.updatePending(events, now); !settled || now.Before(n.nextPost) {
		return nil
	}
	text, covered := compose(events)
	start := time.Now()
	err := n.send(ctx, address, text)
	if err == nil {
		n.backoff = 0
	} else {
		n.backoff = min(max(2*n.backoff, minPause), maxPause)
		covered = slices.DeleteFunc(covered, func(e event) bool { return now.Sub(n.pending[e.key]) < retryTime })
	}
	n.markReported(covered, now)
	pause := max(n.backoff, minPause)
	if rejection, ok := errors.AsType[*statusError](err); ok {
		pause = max(pause, rejection.retryAfter)
	}
	n.nextPost = now.Add(time.Since(start) + pause)
	return err
}

// findEvents returns the events that this node should report, and has not yet.
func (n *Notifier) findEvents(ctx context.Context, node Node, now time.Time) []event {
	s := scan{reported: n.reported, now: now}
	stats := node.Stats()
	if status := stats.Status; status.State == "leader" {
		s.first = status.Term != n.term
		level := cluster.Stale
		if s.first {
			level = cluster.Linearizable // a state from the middle of the log would make old events look new
		}
		// The node reports its own faults, and the next scan tries again.
		if view, err := node.Read(ctx, level, 0); err == nil {
			s.addIdleNotices(view.Tree, node.Now())
			s.addSilentHosts(view.Tree, status.Silence)
			s.addBrokenGPUs(view.Tree)
			s.addVanishedGPUs(view.Tree, &n.vanished)
			s.addJobs(view.Tree, node.Now())
			maps.DeleteFunc(n.reported, func(_ eventKey, seen time.Time) bool { return now.Sub(seen) > forgetAfter })
			n.term = status.Term
		}
		if s.first {
			n.markReported(s.events, now)
			s.events = nil
		}
		n.unheard = s.addDeadNodes(&stats, n.unheard)
	}
	s.addDisk(n.config.NodeID, &stats)
	if n.config.Certificates != nil {
		s.addCertificates(n.config.NodeID, n.config.Certificates())
	}
	if n.config.Backups != nil {
		s.addBackup(n.config.NodeID, n.config.Backups())
	}
	maps.DeleteFunc(n.reported, func(key eventKey, seen time.Time) bool { return key.kind.isLocal() && now.Sub(seen) > forgetAfter })
	return s.events
}

func (n *Notifier) markReported(events []event, now time.Time) {
	for _, e := range events {
		n.reported[e.key] = now
	}
}

// updatePending records when each event was first seen. It reports whether the events have waited long enough for further
// events of the same cause.
func (n *Notifier) updatePending(events []event, now time.Time) bool {
	pending := make(map[eventKey]time.Time, len(events))
	settled, overdue := len(events) > 0, false
	for _, e := range events {
		since, known := n.pending[e.key]
		if !known {
			since = now
		}
		pending[e.key] = since
		if now.Sub(since) < settleTime+e.spread {
			settled = false
		}
		if now.Sub(since) >= maxDelay {
			overdue = true
		}
	}
	n.pending = pending
	return settled || overdue
}
