package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/transport/wire"
)

// maxWatchTime caps how long a watcher stays on one node.
const maxWatchTime = 4 * time.Second

// Watcher follows all changes, moving from node to node and resuming where it left off.
type Watcher struct {
	endpoints []string
	client    *client.Client
	r         *rand.Rand
	// objects requests full objects as well, to cover both forms of watch.
	objects bool

	mu    sync.Mutex
	spans []check.Span
}

// NewWatcher returns a watcher that starts after index since.
func NewWatcher(number int, endpoints []string, seed, since uint64) (*Watcher, error) {
	c, err := client.New(endpoints, client.WithTimeout(callTimeout), client.WithAttemptTimeout(attemptTimeout))
	return &Watcher{
		endpoints: endpoints, client: c, objects: number%2 == 1, r: rand.New(rand.NewPCG(seed, uint64(1<<32+number))), //nolint:gosec // repeatable, not secret
		spans: []check.Span{{Watcher: number, From: since, To: since}},
	}, err
}

// Run watches until the context ends.
func (w *Watcher) Run(ctx context.Context) {
	defer w.client.Close()
	for ctx.Err() == nil {
		w.watchOneNode(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(w.r.Int64N(int64(100 * time.Millisecond)))):
		}
	}
}

// watchOneNode watches a random node for a random time.
func (w *Watcher) watchOneNode(ctx context.Context) {
	node := w.endpoints[w.r.IntN(len(w.endpoints))]
	watchCtx, cancel := context.WithTimeout(client.WithEndpoint(ctx, node), time.Duration(w.r.Int64N(int64(maxWatchTime))))
	defer cancel()
	var changes []check.Position // changes after the last cursor; a resumed watch repeats them
	for e, err := range w.client.Watch(watchCtx, client.WatchOptions{After: strconv.FormatUint(w.Reached(), 10), Objects: w.objects}) {
		if client.CodeOf(err) == wire.CodeChangesGone {
			w.relist(ctx)
		}
		if err != nil {
			return // the node is down; continue on the next one
		}
		if e.Change != nil {
			changes = append(changes, check.Position{Index: e.Change.Index, Command: e.Change.Command})
		}
		if _, number, found := strings.Cut(e.Cursor, ":"); found {
			if to, err := strconv.ParseUint(number, 10, 64); err == nil {
				w.advance(to, changes)
				changes = nil
			}
		}
	}
}

func (w *Watcher) advance(to uint64, changes []check.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.spans[len(w.spans)-1]
	s.To, s.Changes = to, append(s.Changes, changes...)
}

// relist starts a new span at the index of a fresh list.
func (w *Watcher) relist(ctx context.Context) {
	page, err := w.client.ConsumersOfPage(ctx, client.ConsumerFilter{}, 1, "")
	if err != nil {
		return // the next watch will report changes_gone again
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.spans = append(w.spans, check.Span{Watcher: w.spans[0].Watcher, From: page.Index, To: page.Index})
}

// Reached returns the index up to which the watcher has received everything.
func (w *Watcher) Reached() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.spans[len(w.spans)-1].To
}

// Spans returns what the watcher has received.
func (w *Watcher) Spans() []check.Span {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.spans)
}

// WaitFor waits until the watcher has received everything up to index.
func (w *Watcher) WaitFor(ctx context.Context, index uint64) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for w.Reached() < index {
		select {
		case <-ctx.Done():
			return fmt.Errorf("a watcher is at index %d, and %d was written", w.Reached(), index)
		case <-tick.C:
		}
	}
	return nil
}
