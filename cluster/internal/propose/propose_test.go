package propose

import (
	"errors"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// panickingReplica fails a number of attempts in a way that is retried, and panics in the next.
type panickingReplica struct {
	Replica
	failures int
}

var errBug = errors.New("bug")

func (*panickingReplica) LeaderChanged() <-chan struct{} { return nil }

func (r *panickingReplica) Usable() error {
	if r.failures == 0 {
		panic(errBug)
	}
	r.failures--
	return errs.New(errs.NoLeader, nil, "no leader is known")
}

// newestGate is the gate of a cluster whose members all have this version.
type newestGate struct{ Gate }

func (newestGate) Level() int { return fsm.Level }

// The API recovers from a panic, so memory that stayed reserved would in the end make the node reject all writes.
func TestPanicReleasesMemory(t *testing.T) {
	for failures := range 2 {
		pr := &Proposer{Replica: &panickingReplica{failures: failures}, Gate: newestGate{}, Timeout: time.Minute}
		pr.normalBudget.limit = HeldBytesMax
		func() {
			defer func() {
				if got, _ := recover().(error); !errors.Is(got, errBug) {
					t.Errorf("attempt %d: recovered %v, want %v", failures+1, got, errBug)
				}
			}()
			_, _ = pr.Propose(t.Context(), fsm.Command{RequestID: tree.UUID{1}, Txn: tree.Txn{Ops: []tree.Op{tree.SetLimit{Project: "vision", Class: "PGPU"}}}})
		}()
		if got := pr.normalBudget.used.Load(); got != 0 {
			t.Errorf("after a panic in attempt %d, %d bytes are reserved, want 0", failures+1, got)
		}
	}
}
