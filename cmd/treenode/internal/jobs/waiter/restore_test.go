package waiter

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/transport/wire"
)

// A restored record says that the job has neither started nor been retried. A retry by name would run it twice.
func TestOrdersShowWhatRestoreHasUndone(t *testing.T) {
	const id = "0000000a"
	retry := Order{Format: orderFormat, Job: order.Job{ID: "0000000b"}, RetryOf: id}
	for name, change := range map[string]func(store, *Order) error{
		"started":                       func(d store, o *Order) error { o.Started = true; return d.save(o) },
		"offered":                       func(d store, o *Order) error { o.Offer = &client.Offer{}; return d.save(o) },
		"started by an earlier release": func(d store, o *Order) error { o.OfferedSize = 1; return d.save(o) },
		"its retry waits":               func(d store, _ *Order) error { return d.save(&retry) },
		"its retry has ended":           func(d store, _ *Order) error { d.retire(retry); return nil },
	} {
		d := newStore(t)
		o := &Order{Format: orderFormat, Job: order.Job{ID: id}, Submitted: time.Now()}
		if err := d.save(o); err != nil {
			t.Fatal(err)
		}
		if err := change(d, o); err != nil {
			t.Fatal(err)
		}
		record := wire.Job{State: wire.JobCanceled}
		record.ID, record.Log = id, "/log"
		choice := OrdersIn(d.Dir).ChooseRetries([]wire.Job{record}, []string{"train"}, "restored")
		if len(choice.Orders) > 0 || !slices.Equal(choice.Undone, []string{id}) {
			t.Errorf("%s: got %d retries and the undone jobs %q, want no retry and %s", name, len(choice.Orders), choice.Undone, id)
		}
	}
}

func TestEveryRetryThatRestoreHasUndoneIsFound(t *testing.T) {
	first, second := newStore(t), newStore(t)
	var records []wire.Job
	for i, d := range []store{first, second, first, second} {
		o := Order{Format: orderFormat, Job: order.Job{ID: fmt.Sprint("0000000", i)}, Submitted: time.Now()}
		d.retire(o)
		d.retire(Order{Format: orderFormat, Job: order.Job{ID: fmt.Sprint("1000000", i)}, RetryOf: o.Job.ID})
		records = append(records, wire.Job{ID: o.Job.ID, Log: "/log", State: wire.JobFailed})
	}
	choice := Orders{[]Dir{first.Dir, second.Dir}}.ChooseRetries(records, []string{"train", "00000001"}, "restored")
	if want := []string{"00000000", "00000002", "00000003"}; !slices.Equal(choice.Undone, want) || len(choice.Orders) != 1 {
		t.Errorf("got the undone jobs %q and %d retries, want %q and the retry of the job whose ID was given", choice.Undone, len(choice.Orders), want)
	}
}
