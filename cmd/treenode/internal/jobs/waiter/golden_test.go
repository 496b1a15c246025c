package waiter

import (
	"reflect"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order/ordertest"
)

// The files stand for the messages of released versions, so never edit them.
func TestMessagesKeepTheirKeys(t *testing.T) {
	ordertest.CheckGolden[call](t, "testdata/call.json", "Records", "Attaches", "Variables")
	ordertest.CheckGolden[notice](t, "testdata/notice.json")
}

func TestEndedOrderKeepsEveryFieldButSecrets(t *testing.T) {
	d := newStore(t)
	want := ordertest.Filled[order.Description]()
	d.retire(Order{Description: want})
	want.Job.Env, want.Request.Ticket = nil, ""
	got := d.find(want.Job.ID)
	if got == nil || !reflect.DeepEqual(got.Description, want) || got.Format != wrapperFormat {
		t.Errorf("got %+v\nwant %+v in format %d", got, want, wrapperFormat)
	}
}
