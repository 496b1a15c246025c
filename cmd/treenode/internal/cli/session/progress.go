package session

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	probeInterval = time.Second
	// firstProbeDelay is how long a request may take before the nodes are probed.
	firstProbeDelay = 300 * time.Millisecond
)

// startProgress shows on a terminal what the command is waiting for.
func (s *Session) startProgress() (stop func()) {
	var mu sync.Mutex
	what := "waiting for the cluster"
	ctx, cancel := context.WithCancel(s.Cmd.Context())
	end := render.ProgressFunc(s.Cmd.ErrOrStderr(), func() string {
		mu.Lock()
		defer mu.Unlock()
		return what
	})
	isTerminal := render.IsTerminal(s.Cmd.ErrOrStderr())
	if !isTerminal && s.Format != Formats[0] { // scripts get only the final error
		cancel()
		return end
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait := firstProbeDelay; ; wait = probeInterval {
			if !sleep.For(ctx, wait) {
				return
			}
			if !isTerminal {
				if l := s.Probe(ctx); l.AllRefused() && ctx.Err() == nil {
					fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s refuses connections; retrying until --timeout\n", strings.Join(s.Addresses, ", "))
				}
				return
			}
			redial.Prepare(ctx, s.Addresses...)
			if cause := s.Probe(ctx).Cause(); cause != "" && ctx.Err() == nil {
				mu.Lock()
				what = "waiting: " + cause
				mu.Unlock()
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
		end()
	}
}
