package replica

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/internal/raftfix"
	"github.com/treenode/treenode/cluster/internal/witness"
	"github.com/treenode/treenode/cluster/snapstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/signal"
)

// The methods in this file report local state, without contacting other nodes.

// View returns the current state.
func (r *Replica) View() *fsm.View { return r.machine.View() }

// Feed returns the feed of recent changes.
func (r *Replica) Feed() *feed.Feed { return r.feed }

// State returns the server's Raft role.
func (r *Replica) State() raft.RaftState { return r.raft.State() }

// CurrentTerm returns Raft's current term.
func (r *Replica) CurrentTerm() uint64 { return r.raft.CurrentTerm() }

// CommitIndex returns Raft's commit index.
func (r *Replica) CommitIndex() uint64 { return r.raft.CommitIndex() }

// LastIndex returns the index of the newest entry, which may not be on disk yet.
func (r *Replica) LastIndex() uint64 { return r.raft.LastIndex() }

// FirstIndex returns the index of the oldest entry in the log, or 0 if the log is
// empty.
func (r *Replica) FirstIndex() uint64 {
	first, _ := r.store.Range()
	return first
}

// NewestSnapshot describes the newest snapshot that this process has written or
// found.
func (r *Replica) NewestSnapshot() snapstore.Stats { return r.snapshots.Newest() }

// SnapshotBytesWritten returns a count that grows while a snapshot is received or written.
func (r *Replica) SnapshotBytesWritten() int64 { return r.snapshots.BytesWritten() }

// Follower returns a follower's progress, as this node observed it as the leader of
// term.
func (r *Replica) Follower(term uint64, id raft.ServerID) (raftfix.Follower, bool) {
	return r.followers.Of(term, id)
}

// AwaitCommits sends the commit index to the followers without delay, because a
// reader there is waiting for it.
func (r *Replica) AwaitCommits() { signal.Wake(r.commitAwaited) }

// MembersChanged returns a channel that is signaled after a configuration is
// applied. Only one goroutine may receive from it.
func (r *Replica) MembersChanged() <-chan struct{} { return r.membersChanged }

// ErrStopped is returned to waiters when the node stops.
var ErrStopped = errors.New("the node is stopping")

// Wait blocks until index is applied locally. It fails with ErrStopped or the
// context's error.
func (r *Replica) Wait(ctx context.Context, index uint64) error {
	return r.applied.wait(ctx, index, r.stopped)
}

// CaughtUp waits until index is applied, and returns a view that includes it.
func (r *Replica) CaughtUp(ctx context.Context, index uint64) (*fsm.View, error) {
	for {
		if err := r.applied.wait(ctx, index, r.stopped); err != nil {
			if errors.Is(err, ErrStopped) {
				return nil, r.stoppedError()
			}
			return nil, errs.New(errs.NotReady, err, "this node is still catching up: it has not applied index %d yet (it is at %d); try again, or use another node", index, r.machine.View().Index)
		}
		if err := r.Usable(); err != nil { // it may have halted while we waited
			return nil, err
		}
		// A snapshot restored meanwhile may briefly lower the index.
		if v := r.machine.View(); v.Index >= index {
			return v, nil
		}
	}
}

// NewestTime returns the time of this node's newest entry, including entries that
// are not yet applied after a start. It skips the entries that have no time.
func (r *Replica) NewestTime() tree.Time {
	view := r.machine.View()
	first, last := r.store.Range()
	for index := last; index >= first && index > view.Index; index-- {
		var l raft.Log
		if r.store.GetLog(index, &l) != nil {
			break // the store reports its own failures
		}
		if e, err := fsm.DecodeEntry(l.Data); l.Type == raft.LogCommand && err == nil && e.Kind != fsm.KindQueue {
			return e.At // the view's time may be later, and have been set back since
		}
	}
	return view.LogTime()
}

// RemembersNow is like Remembers, for a running node. It returns when the node
// stops, even if the log has failed with a lock held; otherwise the node could not
// shut down.
func (r *Replica) RemembersNow(c *witness.Report) error {
	type outcome struct {
		claim witness.Report
		err   error
	}
	read := make(chan outcome, 1)
	go func(claim witness.Report) {
		err := r.Remembers(&claim)
		read <- outcome{claim, err}
	}(*c)
	select {
	case o := <-read:
		*c = o.claim
		return o.err
	case <-r.stopped:
		return ErrClosed
	}
}

// Remembers fills in the term and last entry of c from this server's disk.
func (r *Replica) Remembers(c *witness.Report) (err error) {
	c.Term, err = r.store.GetUint64([]byte(raftfix.KeyTerm))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return err
	}
	last, err := r.store.LastIndex()
	if err != nil {
		return err
	}
	c.LastIndex, c.LastTerm = 0, 0
	if last > 0 {
		var l raft.Log
		switch err := r.store.GetLog(last, &l); {
		case err == nil:
			c.LastIndex, c.LastTerm = l.Index, l.Term
		case !errors.Is(err, raft.ErrLogNotFound): // not found means truncated meanwhile
			return err
		}
	}
	if r.snapshots.Newest().Index <= c.LastIndex {
		return nil
	}
	// This reads the disk, so it is reached only if a snapshot is ahead of the log.
	snapshots, err := r.snapshots.List()
	if err == nil && len(snapshots) > 0 && snapshots[0].Index > c.LastIndex {
		c.LastIndex, c.LastTerm = snapshots[0].Index, snapshots[0].Term
	}
	return err
}
