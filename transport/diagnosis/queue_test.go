package diagnosis

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestQueueOrder(t *testing.T) {
	members := []wire.Member{{ID: "n1", Healthy: true, QueueOrder: wire.OrderFair}, {ID: "n2", Healthy: true, QueueOrder: wire.OrderFair}, {ID: "n3"}}
	var f Findings
	if checkQueueOrder(members, &f); len(f) != 0 {
		t.Errorf("with a silent member: got %+v, want no finding", f)
	}
	members[2].Healthy = true
	if checkQueueOrder(members, &f); len(f) != 1 || !strings.Contains(f[0].Found, `"fair" on n1, n2 but "arrival" on n3`) {
		t.Errorf("got %+v, want a finding that names the members", f)
	}
}
