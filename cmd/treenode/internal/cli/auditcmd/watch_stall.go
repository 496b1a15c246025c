package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

const (
	// firstStallTimeout is how long a watch may take to start before the cause is printed.
	// stallTimeout is how long it may then receive nothing; a healthy node sends a progress event
	// every three seconds.
	firstStallTimeout = 2 * time.Second
	stallTimeout      = 5 * time.Second
)

// stallReporter reports once why a watch receives nothing, and again when it resumes.
type stallReporter struct {
	s     *session.Session
	ctx   context.Context //nolint:containedctx // the command's context
	timer *time.Timer

	mu       sync.Mutex
	events   int // number of events received
	reported bool
	// ready is true if a node was ready at the last probe, so the watch may be reconnecting to it.
	ready bool
}

func newStallReporter(ctx context.Context, s *session.Session) *stallReporter {
	w := &stallReporter{s: s, ctx: ctx}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(firstStallTimeout, w.check)
	return w
}

func (w *stallReporter) check() {
	w.mu.Lock()
	before := w.events
	w.mu.Unlock()
	nodes := w.s.Probe(w.ctx)
	cause := nodes.Cause()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.events != before || w.ctx.Err() != nil {
		return
	}
	if cause == "" && !w.ready {
		w.ready = true
		w.timer.Reset(stallTimeout)
		return
	}
	details := "; is a proxy buffering responses?"
	if cause != "" {
		details = nodes.Details()
	}
	w.reported = true
	fmt.Fprintf(w.s.Cmd.ErrOrStderr(), "treenode: waiting: %s%s\n", cmp.Or(cause, "no events arrive, although nodes are ready"), details)
}

// gotEvent records an event and restarts the timer.
func (w *stallReporter) gotEvent() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events++
	w.ready = false
	if w.reported {
		fmt.Fprintln(w.s.Cmd.ErrOrStderr(), "treenode: resumed; nothing was missed")
		w.reported = false
	}
	w.timer.Reset(stallTimeout)
}

func (w *stallReporter) stop() { w.timer.Stop() }
