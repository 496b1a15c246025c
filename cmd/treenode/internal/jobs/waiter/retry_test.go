package waiter

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/transport/wire"
)

func TestChooseRetries(t *testing.T) {
	const id = "0000000a"
	for name, c := range map[string]struct {
		record       wire.Job
		order        Order
		restored     bool
		byName, byID bool
	}{
		"failed":         {record: wire.Job{State: wire.JobFailed}, byName: true, byID: true},
		"retried before": {record: wire.Job{State: wire.JobFailed, RetriedAs: "0000000b"}},
		"lost":           {record: wire.Job{State: wire.JobLost}, byID: true},
		"withdrawn":      {record: wire.Job{State: wire.JobCanceled}, order: Order{Withdrawn: true}},
		"start undone":   {record: wire.Job{State: wire.JobCanceled}, order: Order{Started: true}, restored: true, byID: true},
		"start recorded": {record: wire.Job{State: wire.JobFailed, StartedAt: new(time.Now())}, order: Order{Started: true}, restored: true, byName: true, byID: true},
		"never started":  {record: wire.Job{State: wire.JobCanceled}, restored: true, byName: true, byID: true},
	} {
		c.record.ID, c.record.Log = id, "/log"
		c.order.Job = order.Job{ID: id}
		if !c.restored {
			c.order.Self.Cluster = "present"
		}
		d := newStore(t)
		d.retire(c.order)
		for ref, want := range map[string]bool{"train": c.byName, id: c.byID} {
			choice := OrdersIn(d.Dir).ChooseRetries([]wire.Job{c.record}, []string{ref}, "present")
			if got := len(choice.Orders) == 1; got != want {
				t.Errorf("%s, selected as %s: got a retry %v, want %v", name, ref, got, want)
			}
		}
	}
}
