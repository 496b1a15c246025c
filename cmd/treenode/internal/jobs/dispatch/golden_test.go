package dispatch

import (
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order/ordertest"
)

// The files stand for the messages of released versions, so never edit them.
func TestMessagesKeepTheirKeys(t *testing.T) {
	ordertest.CheckGolden[Identity](t, "testdata/identity.json", "Records", "Attaches", "Containers", "Copies", "Requeues")
	ordertest.CheckGolden[request](t, "testdata/request.json")
	ordertest.CheckGolden[reply](t, "testdata/reply.json")
	ordertest.CheckGolden[frame](t, "testdata/frame.json")
}
