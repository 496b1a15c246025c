package replica

import (
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/fault"
)

// Reasons for a node to stop, other than a failure of one of its components.
var (
	ErrRemoved = errors.New("this node was removed from the cluster")
	ErrClosed  = errors.New("the node was closed")

	errTransferHangs = fault.Mark(fault.TransferHung, errors.New("a hand-over of leadership hangs"))
)

// Stop stops the node with the given cause. It closes the peer port first, because
// a node that cannot continue must not hold on to leadership.
func (r *Replica) Stop(cause error) {
	r.stopOnce.Do(func() {
		r.cause = cause
		if err := r.config.Network.Close(); err != nil {
			r.log.Warn("cannot close the peer port", "error", err)
		}
		if d := datadir.AsCorruption(cause); d != nil {
			if err := datadir.LeaveMark(r.config.DataDir, d); err != nil {
				r.log.Warn("cannot mark the data directory as damaged for the next start", "error", err)
			}
		}
		if errors.Is(cause, ErrRemoved) && r.IsMember() { // it may still have been catching up
			if err := r.owner.Settle(); err != nil {
				r.log.Warn("cannot record that this node had joined, so its next start may ask to join again", "error", err)
			}
		}
		if !errors.Is(cause, ErrClosed) {
			level := hclog.Error
			switch {
			case errs.IsGivenUp(cause):
				level = hclog.Info
			case errors.Is(cause, ErrRemoved): // an operator's action
				level = hclog.Warn
			}
			r.log.Log(level, "the node has stopped", "cause", cause)
			close(r.failed)
		}
		close(r.stopped)
		r.leaderChanged.Send()
	})
}

// Stopped returns a channel that is closed when the node stops for any reason.
func (r *Replica) Stopped() <-chan struct{} { return r.stopped }

// Failed returns a channel that is closed when the node cannot continue; see
// Failure. A normal shutdown does not close it.
func (r *Replica) Failed() <-chan struct{} { return r.failed }

// Failure returns the reason why the node stopped: a *fsm.Halt, an error from
// package logstore, ErrRemoved or an *errs.GivenUp. It returns nil while the node
// runs and after a normal shutdown.
func (r *Replica) Failure() error {
	select {
	case <-r.failed:
		return r.cause
	default:
		return nil
	}
}

// Usable returns nil if the node can serve requests, and otherwise the reason why
// not.
func (r *Replica) Usable() error {
	if h := r.machine.Halted(); h != nil {
		return errs.New(errs.Halted, h, "the node has halted")
	}
	select {
	case <-r.stopped:
		return r.stoppedError()
	default:
		return nil
	}
}

func (r *Replica) stoppedError() *errs.Error {
	if cause := r.Failure(); cause != nil {
		return errs.New(codeOfFailure(cause), cause, "the node has stopped")
	}
	return errs.New(errs.Stopping, nil, "the node is stopping")
}

// codeOfFailure distinguishes a node that must stay halted from one that will come
// back, if necessary by recovering corrupt data from the other copies.
func codeOfFailure(cause error) errs.Code {
	if _, ok := errors.AsType[*fsm.Halt](cause); ok {
		return errs.Halted
	}
	return errs.NotReady
}

// shutdownRaft shuts Raft down, waits for its goroutines, and fails the futures
// that it abandoned. Call it only once: a second shutdown would not wait.
func (r *Replica) shutdownRaft() error {
	defer close(r.raftDone)
	if r.raft == nil { // Raft never started
		return nil
	}
	return r.raft.Shutdown().Error()
}

// handleHalt stops a node whose state machine has halted. For a Divergence,
// stopDiverged does so instead, after recording it.
func (r *Replica) handleHalt(err error) {
	if d := new(datadir.Divergence); !errors.As(err, &d) {
		r.Stop(err)
	}
}

// Diverge halts the state machine, so that nothing more is applied or read. The
// returned function stops the node.
func (r *Replica) Diverge(d *datadir.Divergence) (stop func()) {
	halt := r.machine.Stop(d.Index, d)
	return func() { r.stopDiverged(halt, d) }
}

// Halt stops the node because of a fault in the entry at index.
func (r *Replica) Halt(index uint64, cause error) { r.Stop(r.machine.Stop(index, cause)) }

// stopDiverged stops this node after a divergence has halted its state machine. It
// records the divergence before Failed is closed, because the process may then
// exit.
func (r *Replica) stopDiverged(halt *fsm.Halt, d *datadir.Divergence) {
	r.observe(event.Event{Kind: event.Divergence, Err: d})
	if err := r.config.Network.Close(); err != nil {
		r.log.Warn("cannot close the peer port", "error", err)
	}
	saved := make(chan error, 1)
	go func() { saved <- d.Save(r.config.DataDir) }()
	select {
	case err := <-saved:
		if err != nil {
			r.log.Error("cannot record in the data directory that this node's state has diverged", "error", err)
		}
	case <-time.After(r.config.Timing.Stall):
		r.log.Error("cannot record in the data directory that this node's state has diverged", "error", "the disk hangs")
	}
	r.Stop(halt)
}
