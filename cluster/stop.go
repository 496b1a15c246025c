package cluster

import (
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster/replica"
)

// Close stops the node. Every call in flight returns; commands that were not yet proposed fail as not
// applied. Close waits for at most Timing.Close, after which the shutdown continues in the background.
func (n *Node) Close() error {
	n.closing.Store(true)
	n.replica.Stop(replica.ErrClosed)
	n.closeOnce.Do(func() {
		go func() {
			n.closeErr = n.replica.Close(n.awaitWriters)
			close(n.closed)
		}()
	})
	select {
	case <-n.closed:
		return n.closeErr
	case <-time.After(n.config.Timing.Close):
		return fmt.Errorf("the node did not stop within %v", n.config.Timing.Close)
	}
}

// awaitWriters waits for the remaining writers to the data directory. It is called after Raft has
// stopped.
func (n *Node) awaitWriters() {
	if n.gate != nil {
		n.gate.Wait()
	}
	n.writers.Wait()
}
