package replica

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/raftfix"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// Callers retry on another node if this one will recover by itself. Only a node
// that stays down for a violated invariant reports that it has halted.
func TestCodeOfFailure(t *testing.T) {
	for cause, want := range map[error]errs.Code{
		&datadir.CorruptionError{Path: "raft-wal", Reason: "flipped"}:                                         errs.NotReady,
		errors.New("the disk is full"):                                                                        errs.NotReady,
		fmt.Errorf("applying: %w", &fsm.Halt{}):                                                               errs.Halted,
		errors.Join(raftfix.ErrNoStart, &datadir.CorruptionError{Path: "node.json", Reason: "it is missing"}): errs.NotReady,
	} {
		if got := codeOfFailure(cause); got != want {
			t.Errorf("%v: %s, want %s", cause, got, want)
		}
	}
}

func TestFailedDiskStopsLeader(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.addVoter("b")
		leader.diskFails.Store(true)
		_, err := leader.Append(fsm.EncodeBatch(entryTime, nil))()
		wantCode(t, "Append()", err, errs.OutcomeUnknown)
		wantCode(t, "Usable()", leader.Usable(), errs.NotReady)
		if got := leader.Failure(); !errors.Is(got, syscall.EIO) {
			t.Errorf("Failure() = %v, want %v", got, syscall.EIO)
		}
	})
}

// A stopped leader would otherwise keep the others from electing a new one.
func TestStopClosesPeerPort(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		follower := leader.addNonvoter("b")
		leader.Stop(ErrClosed)
		if _, err := follower.options.Network.Call(t.Context(), "a", peer.VerbTerm, nil); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a call to the stopped node: got %v, want %v", err, syscall.ECONNREFUSED)
		}
		_, err := leader.CaughtUp(t.Context(), 100)
		wantCode(t, "CaughtUp()", err, errs.Stopping)
	})
}

// A node that skipped the entry would differ from those that can read it.
func TestUnknownEntryHaltsNode(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		index := leader.write()
		_, err := leader.Append([]byte("no entry of any version"))()
		wantCode(t, "Append()", err, errs.Halted)
		_, err = leader.CaughtUp(t.Context(), index)
		wantCode(t, "CaughtUp()", err, errs.Halted)
		wantCode(t, "Snapshot()", leader.Snapshot(), errs.Internal)
		if got := leader.Failure(); !errors.As(got, new(*fsm.Halt)) {
			t.Errorf("Failure() = %v, want a Halt", got)
		}
	})
}

func TestHaltStopsNode(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.Halt(1, syscall.EINVAL)
		if got := leader.Failure(); !errors.Is(got, syscall.EINVAL) {
			t.Errorf("Failure() = %v, want the cause of the halt", got)
		}
	})
}

func TestDivergenceIsRecordedBeforeNodeStops(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		stop := leader.Diverge(&datadir.Divergence{Index: leader.write()})
		wantCode(t, "Usable()", leader.Usable(), errs.Halted)
		_, err := leader.Append(fsm.EncodeBatch(entryTime, nil))()
		wantCode(t, "Append()", err, errs.Halted)
		if got := leader.Failure(); got != nil {
			t.Errorf("Failure() before the record = %v, want nil", got)
		}
		stop()
		if got, err := datadir.ReadDivergence(leader.options.DataDir); got == nil || leader.Failure() == nil {
			t.Errorf("got the record %v (%v) and the failure %v, want both", got, err, leader.Failure())
		}
	})
}

func TestCloseKeepsLogOpenForOtherWriters(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		called := false
		leader.otherWriters = func() {
			called = true
			if _, err := leader.store.LastIndex(); err != nil || leader.State() != raft.Shutdown {
				t.Errorf("Raft is %s, and the log returns %v; want Raft shut down and the log open", leader.State(), err)
			}
		}
		leader.shutDown()
		if !called {
			t.Error("Close() did not wait for other writers, want it to")
		}
	})
}
