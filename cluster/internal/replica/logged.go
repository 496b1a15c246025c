package replica

import (
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
)

// logPosition identifies an applied state and the log that follows it. By Raft's log
// matching property, the last entry determines all earlier ones.
type logPosition struct {
	applied             *fsm.View
	lastIndex, lastTerm uint64
}

// dryRun is the outcome of applying the rest of the log at one position.
type dryRun struct {
	at   logPosition
	view *fsm.View
	err  error
}

// LoggedView returns the state that applying the whole log would give, including entries
// that may never be committed. The replica's own state does not change. The result is
// cached until the log or the state changes. The error is an *errs.Error.
func (r *Replica) LoggedView() (*fsm.View, error) {
	r.dryRunMu.Lock()
	defer r.dryRunMu.Unlock()
	at, err := r.logPosition()
	if err != nil {
		return nil, err
	}
	if last := r.lastDryRun.Load(); last != nil && last.at == at {
		return last.view, last.err
	}
	run := &dryRun{at: at}
	run.view, run.err = r.applyRest(at)
	if after, err := r.logPosition(); err != nil || after != at {
		return nil, errs.New(errs.NotReady, err, "this node's log changed while it was being read; try again")
	}
	r.lastDryRun.Store(run)
	return run.view, run.err
}

func (r *Replica) logPosition() (logPosition, error) {
	at := logPosition{applied: r.View()}
	_, last := r.store.Range()
	if last <= at.applied.Index {
		return at, nil
	}
	l, err := r.readEntry(last)
	at.lastIndex, at.lastTerm = l.Index, l.Term
	return at, err
}

// applyRest applies the entries after at.applied to a copy of that state.
func (r *Replica) applyRest(at logPosition) (*fsm.View, error) {
	machine := fsm.NewDryRun(at.applied)
	// A snapshot's index is above that of its state if it ends with Raft's own entries.
	covered := max(at.applied.Index, r.snapshots.Newest().Index)
	for index := covered + 1; index <= at.lastIndex; index++ {
		l, err := r.readEntry(index)
		if err != nil {
			return nil, err
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if _, err := machine.Apply(index, l.Data); err != nil {
			return nil, errs.New(errs.NotReady, err, "cannot apply entry %d of this node's log", index)
		}
	}
	return machine.View(), nil
}

func (r *Replica) readEntry(index uint64) (raft.Log, error) {
	var l raft.Log
	if err := r.store.GetLog(index, &l); err != nil {
		return l, errs.New(errs.NotReady, err, "cannot read entry %d of this node's log", index)
	}
	return l, nil
}
