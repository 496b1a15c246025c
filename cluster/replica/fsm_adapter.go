package replica

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
)

// adapter is the machine as hashicorp/raft wants to see it. Raft calls it from
// one goroutine.
type adapter struct{ r *Replica }

// Applied is what became of one log entry.
type Applied struct {
	Index, Term uint64
	Results     []fsm.Result
	// Began is when the entry was executed. It was committed just before.
	Began, Ended time.Time

	err error // a *fsm.Halt
}

// ApplyBatch implements raft.BatchingFSM. Configuration entries come here too
// and move the index, so that a reader can wait for any index after a term's
// first entry.
func (a adapter) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	for i, l := range logs {
		a.r.logged.Add(uint64(len(l.Data)))
		if l.Type != raft.LogCommand {
			a.r.machine.Advance(l.Index)
			a.r.auditMembers(l)
			a.r.configurationApplied(raft.DecodeConfiguration(l.Data))
			continue
		}
		failpoint.Reach(failpoint.ApplyBefore)
		began := time.Now()
		results, err := a.r.machine.Apply(l.Index, l.Data)
		ended := time.Now()
		a.r.observe(event.Event{Kind: event.Apply, Took: ended.Sub(began), Count: len(results), Err: err})
		if err != nil {
			a.r.halted(err)
		} else {
			a.r.auditEntry(l, results)
			a.r.feed.Add(feed.Entry{Index: l.Index, Term: l.Term, Data: l.Data, Results: results})
			a.r.hooks.Applied(l.Index, l.Data)
		}
		responses[i] = Applied{l.Index, l.Term, results, began, ended, err}
		failpoint.Reach(failpoint.ApplyAfter)
	}
	a.r.applied.reach(a.r.machine.View().Index)
	signal.Wake(a.r.committed)
	a.r.feed.Reach(a.r.machine.View().Index)
	return responses
}

// Apply implements raft.FSM.
func (a adapter) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot implements raft.FSM: it captures one pointer.
func (a adapter) Snapshot() (raft.FSMSnapshot, error) {
	if h := a.r.machine.Halted(); h != nil {
		return nil, h
	}
	logged := a.r.logged.Load()
	a.r.captured.Store(logged)
	return captured{a.r.machine.View(), a.r, logged}, nil
}

// Restore implements raft.FSM.
func (a adapter) Restore(r io.ReadCloser) error {
	begun := time.Now()
	err := a.r.machine.RestoreBeside(r, beside)
	a.r.observe(event.Event{Kind: event.Restore, Took: time.Since(begun), Err: err})
	if err == nil {
		a.r.auditRestored(a.r.machine.View().Index)
		a.r.feed.Restart(a.r.machine.View().Index)
		a.r.hooks.Restored()
		a.r.applied.restart(a.r.machine.View().Index)
	} else {
		err = a.r.unreadable(err)
	}
	return errors.Join(err, r.Close())
}

// beside is a tree.Beside that takes whatever processor is free.
func beside(task func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		task()
	}()
	return func() { <-done }
}

// unreadable is told that the state machine can't restore a snapshot. If the
// snapshot is what was written, then this program can't read what another
// version could: that is no damage, and no other copy would be better.
func (r *Replica) unreadable(err error) error {
	found := r.snapshots.Scrub(context.Background())
	if found == nil {
		found = errs.New(errs.Internal, err, "a snapshot in %s can't be restored, though it is what was written", filepath.Join(r.config.DataDir, datadir.SnapshotDir))
		r.Stop(found)
	}
	return found
}
