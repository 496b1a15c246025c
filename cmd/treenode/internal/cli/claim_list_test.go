package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

func TestClaimListShowsGrace(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "brief", "--for", "10s")
	if out := succeed(t, n, "claim", "list"); strings.Contains(out, "outage") {
		t.Errorf("without an outage:\n%s", out)
	}
	// The next entry comes a minute later.
	n.Node.Clock = func(uint64) tree.Time { return tree.Time(time.Now().Add(time.Minute).UnixMicro()) }
	succeed(t, n, "trait", "create", "CUSTOM_LATER")
	hasInOrder(t, succeed(t, n, "claim", "list"), "brief", "(grace)", "the claim got extra time")
}
