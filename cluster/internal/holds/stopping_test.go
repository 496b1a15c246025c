package holds

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// The release of a dead job's claim must not keep its resources from the queue for longer than its lease would have.
func TestReleasedJobCountsAsStoppedOneLeaseAfterItsLastRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view, term := &fsm.View{Tree: tree.New().WithRules(tree.RulesStoppingJobs)}, newTerm(t.Context())
		apply := func(ops ...tree.Op) {
			next, _, err := view.Tree.Apply(1, tree.Txn{Ops: ops}, nil)
			if err != nil {
				t.Fatal(err)
			}
			view.Tree = next
		}
		inventory := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
		apply(tree.CreateProvider{UUID: id(1), Name: "host"},
			tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{{Class: "VCPU", Inventory: inventory}}},
			tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: id(2), Allocations: []tree.AllocationOf{{Provider: tree.ByName("host"), Class: "VCPU", Amount: 1}}}}},
			tree.SetHold{Consumer: id(2), Lease: 30}, tree.SetDetails{Consumer: id(2), PID: 7})
		for seconds := range 32 {
			if seconds == 20 {
				apply(tree.Release{Consumers: []tree.UUID{id(2)}})
			}
			var want []tree.EndedHold
			if seconds > 30 {
				want = []tree.EndedHold{{Consumer: id(2)}}
			}
			if got := term.findExpired(view, 1).holds; !slices.Equal(got, want) {
				t.Errorf("after %d s: got the expired holds %v, want %v", seconds, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// The leader has never seen the lease, because the claim was made and released between two scans.
func TestJobThatIsReleasedAtOnceGetsAWholeLeaseToStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		time.Sleep(time.Minute + scanInterval/2)
		job := w.hold(leasedHold(1, 10))
		w.apply(tree.SetDetails{Consumer: job, PID: 7})
		w.apply(tree.Release{Consumers: []tree.UUID{job}})
		for _, step := range []struct {
			wait time.Duration
			want int
		}{{10 * time.Second, 1}, {2 * time.Second, 0}} {
			time.Sleep(step.wait)
			if got := len(slices.Collect(a.View().Tree.Stopping())); got != step.want {
				t.Errorf("after %v more: got %d claims whose jobs are stopping, want %d", step.wait, got, step.want)
			}
		}
	})
}
