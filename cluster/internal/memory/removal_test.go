package memory

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
)

func TestAdmitRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := map[string]int64{"0": 900, "1": 100, "2": 0} // the last has an older version
		g := &Guard{Config: Config{
			Replica: &fakeCluster{ratings: make([]string, len(free))}, LowPercent: func() int { return 0 }, Log: hclog.NewNullLogger(),
			Greet: func(_ context.Context, addr string) (peer.Hello, error) {
				return peer.Hello{RaftID: addr, FreeMemory: free[addr]}, nil
			},
		}}
		go g.Lead(t.Context())
		synctest.Wait()
		applied := map[tree.UUID]bool{}
		admit := func(request, cost int, want errs.Code) {
			t.Helper()
			err := g.AdmitRemoval(uuidOf(request), cost, func(id tree.UUID) bool { return !applied[id] })
			if errs.CodeIn(err) != want {
				t.Errorf("request %d for %d bytes: got %v, want the code %q", request, cost, err, want)
			}
		}
		admit(1, 101, errs.TooLarge)
		admit(2, 60, "")
		admit(2, 60, "")
		admit(4, 60, errs.Busy)
		applied[uuidOf(2)] = true
		admit(4, 60, "")
		time.Sleep(removalTimeout)
		admit(5, 100, "")

		// Retries pass without free memory, whether their removal is applied or takes long to apply.
		admit(2, 101, "")
		admit(4, 101, "")
	})
}
