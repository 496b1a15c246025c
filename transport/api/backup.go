package api

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxBackups limits concurrent backups. Each one keeps its version of the state in memory, as far
	// as it differs from the current one.
	maxBackups = 2
	// backupChunkTimeout limits the time to write one chunk of an archive, so that a stalled reader
	// does not pin an old state in memory.
	backupChunkTimeout = 30 * time.Second
	// maxBackupPause limits the pause after each chunk. The pause lasts as long as the chunk took, so
	// that requests get at least as much CPU as the backup.
	maxBackupPause = 5 * time.Millisecond
)

// backupRoutes expose the entire state, so they have their own policy action.
func backupRoutes() []route {
	return []route{{method: http.MethodGet, path: "/v1/backup", reads: true, audited: true, streams: true, serve: (*call).backup}}
}

// backup streams an archive of the state. The request timeout applies only to the wait for the state;
// after that, each chunk has its own deadline.
func (c *call) backup() (response, error) {
	level, _, err := c.consistency()
	if err != nil {
		return response{}, err
	}
	select {
	case c.s.backupSlots <- struct{}{}:
	default:
		return response{}, reject(wire.CodeBusy, "", "this node is already writing %d backups; try again when one has finished", cap(c.s.backupSlots))
	}
	ownsSlot := true // until the stream takes over the slot
	defer func() {
		if ownsSlot {
			<-c.s.backupSlots
		}
	}()
	view, err := c.backupView(level)
	if err != nil {
		return response{}, err
	}
	status := c.s.node.Status()
	h := archive.HeaderOf(view)
	h.ClusterID = c.s.node.ClusterID()
	h.NodeID = status.NodeID
	h.Term = status.Term
	h.Time = c.s.now().UTC()
	h.Consistency = string(consistencyOf(level))
	h.Program = c.s.version
	c.out.Header().Set("Content-Disposition", `attachment; filename="treenode.archive"`)
	if c.out.isHead {
		return response{mediaType: archive.MediaType, direct: func() error { return nil }}, nil
	}
	ownsSlot = false
	return response{mediaType: archive.MediaType, direct: func() error {
		defer func() { <-c.s.backupSlots }()
		start := time.Now()
		err := archive.Write(&throttledWriter{w: c.out, control: http.NewResponseController(c.out), caller: c.newRecheck()}, h, view)
		if err != nil {
			c.s.log.Warn("backup aborted", "index", h.Index, "after", time.Since(start), "error", err)
			return err
		}
		c.s.metrics.BackupDone(c.s.now())
		c.s.log.Info("backup completed", "index", h.Index, "in", time.Since(start))
		return nil
	}}, nil
}

// localReader is implemented by nodes that can read their whole log without a leader.
type localReader interface {
	ReadLocal(ctx context.Context) (*fsm.View, error)
}

var (
	_ localReader = (*cluster.Node)(nil)
	_ localReader = (*cluster.Supervised)(nil)
)

// backupView returns the state to archive. A stale backup takes everything that the node has: a stale read
// at a node that has started without a majority would lack all changes since its last snapshot.
func (c *call) backupView(level cluster.Level) (*fsm.View, error) {
	node, ok := c.s.node.(localReader)
	if !ok || level != cluster.Stale {
		return c.view()
	}
	view, err := node.ReadLocal(c.r.Context())
	if err != nil {
		return nil, err
	}
	if rejected := view.Tree.CheckCaller(c.caller()); rejected != nil {
		return nil, fromTree(rejected)
	}
	c.setIndexHeader(view.Index)
	return view, nil
}

func consistencyOf(l cluster.Level) wire.Consistency {
	switch l {
	case cluster.Stale:
		return wire.Stale
	case cluster.Session:
		return wire.Session
	case cluster.Linearizable:
	}
	return wire.Linearizable
}

// throttledWriter writes a long response with a new deadline for each chunk, and pauses between chunks.
// It fails once the caller has lost the right to the response.
type throttledWriter struct {
	w       io.Writer
	control *http.ResponseController
	caller  *recheck
}

// Write implements io.Writer.
func (s *throttledWriter) Write(b []byte) (int, error) {
	if err := s.caller.authorize(); err != nil {
		return 0, err
	}
	start := time.Now()
	// The error is ignored: a writer that is not a connection needs no deadline.
	_ = s.control.SetWriteDeadline(start.Add(backupChunkTimeout))
	n, err := s.w.Write(b)
	time.Sleep(min(time.Since(start), maxBackupPause))
	return n, err
}
