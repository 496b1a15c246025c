package simulation

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// watchers is the number of watchers in a history.
const watchers = 3

// watcher follows the changes on random nodes, resuming from its last index. It lists the state again
// if the changes are no longer available.
type watcher struct {
	h     *history
	spans []*span
	// until is the index that the watcher must reach, or 0 while that is unknown.
	until *atomic.Uint64
}

// span holds the changes that a watcher received after one list.
type span struct {
	from, to uint64
	changes  []change
}

// change is a write as a watcher received it.
type change struct {
	index, revision uint64
	id              tree.UUID
	totals          []int64 // new values of the changed registers
}

// run watches until it has reached w.until, and fails the test if it cannot.
func (w *watcher) run(random *rand.Rand, first *cluster.View) {
	at := &span{from: first.Index, to: first.Index}
	w.spans = append(w.spans, at)
	deadline := time.Now().Add(faultDuration + 10*waitTimeout)
	for {
		node, name := w.h.randomNode(random)
		for leave := time.Now().Add(between(random, time.Millisecond, 3*time.Second)); node != nil && time.Now().Before(leave); {
			if until := w.until.Load(); until > 0 && at.to >= until {
				return
			}
			page, err := node.Changes(at.to)
			if errors.Is(err, feed.ErrGone) {
				if view := w.list(random); view != nil {
					at = &span{from: view.Index, to: view.Index}
					w.spans = append(w.spans, at)
				}
				break
			}
			if err != nil {
				w.h.checkError(name, err)
				break
			}
			w.recordPage(at, page)
			if page.More != nil {
				select {
				case <-page.More:
				case <-time.After(between(random, time.Millisecond, time.Second)):
				}
			}
		}
		if time.Now().After(deadline) {
			w.h.t.Errorf("a watcher is at index %d and should see %d", at.to, w.until.Load())
			return
		}
		away := 100 * time.Millisecond
		if random.IntN(8) == 0 { // long enough for a restarted node to have dropped the changes
			away = 20 * time.Second
		}
		time.Sleep(between(random, time.Millisecond, away))
	}
}

// list reads the whole state from a random node. It returns nil on failure.
func (w *watcher) list(random *rand.Rand) *cluster.View {
	node, name := w.h.randomNode(random)
	if node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	view, err := node.Read(ctx, cluster.Linearizable, 0)
	if err != nil {
		w.h.checkError(name, err)
		return nil
	}
	return view
}

// recordPage appends the changes in page to a span.
func (w *watcher) recordPage(at *span, page feed.Page) {
	for _, e := range page.Entries {
		entry, err := fsm.DecodeEntry(e.Data)
		if err != nil {
			w.h.t.Errorf("entry %d can't be read: %v", e.Index, err)
			return
		}
		for i, command := range entry.Commands {
			if e.Results[i].Touched == nil {
				continue // it changed nothing
			}
			cmd, err := fsm.DecodeCommand(command)
			if err != nil {
				w.h.t.Errorf("a command of entry %d can't be read: %v", e.Index, err)
				return
			}
			n := change{index: e.Index, revision: e.Results[i].Revision, id: cmd.RequestID}
			for _, after := range e.Results[i].Touched.Providers() {
				if inventory, isRegister := after.Inventory(class); isRegister {
					n.totals = append(n.totals, inventory.Total)
				}
			}
			at.changes = append(at.changes, n)
		}
	}
	at.to = page.Reached
}

// checkWatchers checks that after each list, every watcher received every write exactly once and in
// order. All outcomes must be known.
func (h *history) checkWatchers(all []*watcher) (changes, relists int) {
	writes := slices.SortedFunc(slices.Values(h.record.writes), func(a, b *write) int { return cmp.Compare(a.revision, b.revision) })
	for number, w := range all {
		relists += len(w.spans) - 1
		for _, s := range w.spans {
			changes += len(s.changes)
			var want []*write
			for _, x := range writes {
				if s.from < x.index && x.index <= s.to {
					want = append(want, x)
				}
			}
			for i := range max(len(want), len(s.changes)) {
				switch {
				case i >= len(want):
					h.t.Errorf("watcher %d, from index %d to %d: was told of %+v, which nobody wrote, or again", number, s.from, s.to, s.changes[i])
				case i >= len(s.changes):
					h.t.Errorf("watcher %d, from index %d to %d: was not told of %v", number, s.from, s.to, want[i])
				case !reflect.DeepEqual(s.changes[i], change{want[i].index, want[i].revision, want[i].command.RequestID, []int64{want[i].value}}):
					h.t.Errorf("watcher %d, from index %d to %d: was told of %+v in place of %v", number, s.from, s.to, s.changes[i], want[i])
				default:
					continue
				}
				break
			}
		}
	}
	return changes, relists
}
