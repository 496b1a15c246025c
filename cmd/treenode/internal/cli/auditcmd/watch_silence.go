package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

const (
	// silenceFirst is how long a watch may take to begin before somebody is told why it has
	// not, and silenceLater how long it may hear nothing then: a node that is well says
	// every three seconds how far it is.
	silenceFirst = 2 * time.Second
	silenceLater = 5 * time.Second
)

// silence tells people once why a watch hears nothing, and when it does again.
type silence struct {
	s     *remote.Session
	ctx   context.Context //nolint:containedctx // that of the command
	timer *time.Timer

	mu    sync.Mutex
	heard int // how often something was
	told  bool
	// ready says that a node was, at the last look: the watch may be on its way there.
	ready bool
}

func tellSilence(ctx context.Context, s *remote.Session) *silence {
	w := &silence{s: s, ctx: ctx}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(silenceFirst, w.tell)
	return w
}

func (w *silence) tell() {
	w.mu.Lock()
	before := w.heard
	w.mu.Unlock()
	nodes := w.s.Probe(w.ctx)
	cause := nodes.Cause()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.heard != before || w.ctx.Err() != nil {
		return
	}
	if cause == "" && !w.ready {
		w.ready = true
		w.timer.Reset(silenceLater)
		return
	}
	details := "; does a proxy hold answers back?"
	if cause != "" {
		details = nodes.Details()
	}
	w.told = true
	fmt.Fprintf(w.s.Cmd.ErrOrStderr(), "treenode: waiting: %s%s\n", cmp.Or(cause, "nothing is heard of changes, though nodes are ready"), details)
}

// over says that something was heard.
func (w *silence) over() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heard++
	w.ready = false
	if w.told {
		fmt.Fprintln(w.s.Cmd.ErrOrStderr(), "treenode: going on; nothing was missed")
		w.told = false
	}
	w.timer.Reset(silenceLater)
}

func (w *silence) end() { w.timer.Stop() }
