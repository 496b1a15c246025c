package servecmd

import (
	"context"
	"io"
	"sync"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/internal/sleep"
)

// crashList records the nodes that have failed by themselves, so that their logs are kept.
type crashList struct {
	// ignoreKills is set if the guide has invited the user to kill a node.
	ignoreKills bool
	exits       sync.Map // how each node last crashed, by its ID
}

// check records n if it has crashed. It must not be called for a node that a fault has stopped.
func (l *crashList) check(n *local.Node) {
	if code := n.ExitCode(); code > 0 || (code < 0 && !l.ignoreKills) {
		l.exits.Store(n.ID, n.Exit())
	}
}

// report names the log of each node that has crashed, and reports whether there is one.
func (l *crashList) report(cluster *local.Cluster, stderr io.Writer) (found bool) {
	for _, n := range cluster.Nodes {
		if exit, crashed := l.exits.Load(n.ID); crashed {
			render.Linef(stderr, "dev: warning: %s crashed during the run (%s); its log stays in %s", n.ID, exit, n.LogPath())
			found = true
		}
	}
	return found
}

// superviseNodes restarts nodes that exit, until ctx is done.
func superviseNodes(ctx context.Context, cluster *local.Cluster, crashes *crashList, stderr io.Writer) {
	ended := make(chan *local.Node)
	watch := func(n *local.Node) {
		select {
		case <-n.Exited():
			select {
			case ended <- n:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
	}
	for _, n := range cluster.Nodes {
		go watch(n)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case n := <-ended:
			crashes.check(n)
			render.Linef(stderr, "dev: %s exited (%s); the others keep running. Restarting it in %v", n.ID, n.Exit(), devRestartDelay)
			go func() {
				if !sleep.For(ctx, devRestartDelay) {
					return
				}
				if err := n.Start(); err != nil {
					render.Linef(stderr, "dev: %v", err)
					return
				}
				if n.WaitReady(ctx) == nil {
					render.Linef(stderr, "dev: %s is back, pid %d", n.ID, n.PID())
				}
				watch(n)
			}()
		}
	}
}
