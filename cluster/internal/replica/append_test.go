package replica

import (
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
)

// Only an entry that Raft has not appended counts as not applied.
func TestOutcomeOfRaftErrors(t *testing.T) {
	for err, want := range map[error]errs.Code{
		raft.ErrNotLeader:                    errs.NoLeader,
		raft.ErrLeadershipTransferInProgress: errs.NoLeader,
		raft.ErrEnqueueTimeout:               errs.Busy,
		raft.ErrLeadershipLost:               errs.OutcomeUnknown,
		raft.ErrRaftShutdown:                 errs.OutcomeUnknown,
		raft.ErrAbortedByRestore:             errs.OutcomeUnknown,
		syscall.EIO:                          errs.OutcomeUnknown,
	} {
		if got := raftError(err).Code; got != want {
			t.Errorf("raftError(%v) has the code %s, want %s", err, got, want)
		}
	}
}

// In these clusters, every commit needs the slow disk.
func TestAppendWaitsForDisk(t *testing.T) {
	for name, setUp := range map[string]func(leader *testServer) (slow *testServer){
		"only voter": func(leader *testServer) *testServer { return leader },
		"follower":   func(leader *testServer) *testServer { return leader.addVoter("b") },
		"leader":     func(leader *testServer) *testServer { leader.addVoter("b"); return leader },
	} {
		withLeader(t, func(t *testing.T, leader *testServer) {
			slow := setUp(leader)
			slow.flush.Store(int64(100 * time.Millisecond))
			index := leader.write()
			if _, last := slow.store.Range(); last != index {
				t.Errorf("the disk of the %s ends at entry %d, want the acknowledged entry %d", name, last, index)
			}
		})
	}
}

func TestAppendNeedsLeaderWithMajority(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		follower := leader.addVoter("b")
		_, err := follower.Append(fsm.EncodeBatch(entryTime, nil))()
		wantCode(t, "Append() on a follower", err, errs.NoLeader)
		wantCode(t, "RemoveServer() on a follower", follower.RemoveServer(leader.self().ID), errs.NoLeader)
		leader.isolate()
		_, err = leader.Append(fsm.EncodeBatch(entryTime, nil))()
		wantCode(t, "Append() on an isolated leader", err, errs.OutcomeUnknown)
	})
}
