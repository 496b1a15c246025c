package replica

import (
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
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
