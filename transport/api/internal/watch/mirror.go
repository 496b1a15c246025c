package watch

import (
	"math"
	"time"

	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/api/internal/show"
	"github.com/treenode/treenode/transport/wire"
)

// mirrorMode is the parameter mirror of a watch. Such a watch receives all that its client needs to keep an
// exact copy of providers, or of consumers too:
//
//   - each event has whole objects, consumers with their names, holds and details;
//   - a change of only those values is an event too;
//   - an event that cannot list the objects that it affects has Relist set;
//   - a mark follows as soon as the changes from before the request have been sent;
//   - a mirror of consumers ends if its caller may not read them, instead of omitting them.
type mirrorMode string

const (
	mirrorProviders mirrorMode = "providers"
	mirrorConsumers mirrorMode = "consumers"
)

func mirrorParam(c *rest.Call) (mirrorMode, error) {
	switch mode := mirrorMode(c.Query.Get("mirror")); {
	case mode != "" && mode != mirrorProviders && mode != mirrorConsumers:
		return "", apierr.New(wire.CodeInvalid, "mirror", "%q is neither %s nor %s", apierr.Excerpt(string(mode)), mirrorProviders, mirrorConsumers)
	case mode != "" && c.Query.Get("kinds") != "":
		return "", apierr.New(wire.CodeInvalid, "kinds", "the parameter \"kinds\" can't be combined with \"mirror\", because a mirror needs every change")
	default:
		return mode, nil
	}
}

// needsConsumers reports whether only a caller who may read consumers may have the watch.
func (f *eventFilter) needsConsumers() bool {
	return f.project != "" || !f.consumer.IsZero() || f.mirror == mirrorConsumers
}

// mustRelist reports whether a mirror cannot follow a command by its objects.
func (f *eventFilter) mustRelist(t *tree.Touched) bool { return f.mirror != "" && t.AffectsUnwritten() }

// matchesMirror reports whether a command that wrote nothing in a mirror's scope concerns it anyway.
func (f *eventFilter) matchesMirror(t *tree.Touched) bool {
	if f.mirror == mirrorConsumers {
		for c := range t.AnnotatedConsumers() {
			if f.matchesConsumer(c) {
				return true
			}
		}
	}
	return f.mustRelist(t)
}

// completeForMirror replaces the consumers of an event with what a mirror needs.
func (f *eventFilter) completeForMirror(event *wire.Event, t *tree.Touched, matched uuidSet) {
	switch event.Relist = f.mustRelist(t); f.mirror {
	case mirrorProviders:
		event.Consumers, event.RemovedConsumers = nil, nil
	case mirrorConsumers:
		event.Consumers = event.Consumers[:0]
		for c := range t.CurrentConsumers() {
			if f.matchesConsumer(c) {
				event.Consumers, matched[c.UUID().String()] = append(event.Consumers, show.Consumer(c, show.AnyProvider)), true
			}
		}
	}
}

// feedLags reports whether a mirror needs changes that the feed does not have yet. A read sees an entry a
// moment before the feed does. A mirror that subscribed then would get its mark only with the next tick.
func (w *watcher) feedLags(page feed.Page) bool {
	return w.owesMark && page.More != nil && page.Reached < w.requestIndex
}

// markCaughtUp sends a mirror one mark, once it has every change from before its request.
func (w *watcher) markCaughtUp() error {
	if !w.owesMark || w.sentIndex < w.requestIndex {
		return nil
	}
	if err := w.write(wire.Event{Cursor: w.format.cursor(w.sentIndex)}); err != nil {
		return err
	}
	w.owesMark = false
	return nil
}

// minPromptDelay is the shortest time from a write to its prompt mark. The delay grows with the number
// of watches as the hub's pause does, so that marks take a bounded share of the node's time.
const minPromptDelay = 10 * time.Millisecond

// promptMarks is the state of a watch with marks=prompt, which gets a mark soon after each write. Its
// client can then wait for a write that the watch does not show. At most one channel is not nil.
type promptMarks struct {
	enabled     bool
	markedIndex uint64           // of the last progress mark
	applied     <-chan struct{}  // closed when the node may have applied another entry
	due         <-chan time.Time // when to send the next mark
}

func marksParam(c *rest.Call) (prompt bool, err error) {
	marks := c.Query.Get("marks")
	if marks != "" && marks != "prompt" {
		return false, apierr.New(wire.CodeInvalid, "marks", "%q is not supported; use prompt", apierr.Excerpt(marks))
	}
	return marks != "", nil
}

// schedulePromptMark sets the timer if the node has applied more than the last mark says. Otherwise it
// waits for the node's next entry.
func (w *watcher) schedulePromptMark() {
	p := &w.prompt
	if !p.enabled || p.applied != nil || p.due != nil {
		return
	}
	page, err := w.c.Node.Changes(math.MaxInt64) // an empty page; the hub reports an error
	if err == nil && page.Applied <= p.markedIndex {
		p.applied = page.More
		return
	}
	p.due = time.After(max(minPromptDelay, time.Duration(len(w.service.slots))*pausePerWatch))
}
