package replica

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
)

func TestHandToAnyChoosesVoterWithLongestLog(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		nonVoter := leader.addNonvoter("d")
		ahead, behind := leader.addVoter("b"), leader.addVoter("c")
		behind.isolate()
		ahead.awaitIndex(leader.write())
		servers, err := leader.Servers()
		must(t, err)
		nonVoter.awaitIndex(leader.LastIndex())
		wantCode(t, "HandToAny() without another voter", leader.HandToAny(t.Context(), servers[:2]), errs.Busy)
		must(t, leader.HandToAny(t.Context(), servers))
		ahead.awaitTerm()
	})
}

// A second attempt could block Raft for good; see failedTransfers.
func TestFailedTransferIsNotRepeatedTooSoon(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		behind := leader.addVoter("b")
		leader.addVoter("c")
		behind.shutDown()
		leader.write()
		if err := leader.HandTo(t.Context(), behind.self()); err == nil {
			t.Fatal("HandTo() a stopped server = nil, want an error")
		}
		wantCode(t, "the second HandTo()", leader.HandTo(t.Context(), behind.self()), errs.Busy)
		wantCode(t, "HandToAny()", leader.HandToAny(t.Context(), []raft.Server{leader.self(), behind.self()}), errs.Busy)
	})
}

// hungFuture completes only when its channel is closed.
type hungFuture <-chan struct{}

func (f hungFuture) Error() error {
	<-f
	return raft.ErrRaftShutdown
}

func TestHungTransferStopsNode(t *testing.T) {
	for _, timeout := range []time.Duration{time.Millisecond, time.Hour} {
		withLeader(t, func(t *testing.T, leader *testServer) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			err := leader.awaitTransfer(ctx, time.Second, hungFuture(leader.raftDone))
			time.Sleep(3 * time.Second)
			if got := leader.Failure(); err == nil || !errors.Is(got, errTransferHangs) {
				t.Errorf("a caller that waits %v: got the error %v and the failure %v, want an error and %v", timeout, err, got, errTransferHangs)
			}
		})
	}
}

func TestFailedTransfersLastForTheirTerm(t *testing.T) {
	var failed failedTransfers
	failed.record(1, "a", 5)
	failed.record(2, "b", 6)
	failed.record(2, "c", 7)
	got := []uint64{failed.requiredIndex(2, "a"), failed.requiredIndex(2, "b"), failed.requiredIndex(2, "c"), failed.requiredIndex(3, "c")}
	if want := []uint64{0, 6, 7, 0}; !slices.Equal(got, want) {
		t.Errorf("got the required indexes %v, want %v", got, want)
	}
}
