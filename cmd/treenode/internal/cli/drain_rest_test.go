package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestDrainReleasesTheRestOnlyWithTheLastMachine(t *testing.T) {
	n := clienttest.New(t)
	succeed(t, n, "apply", "-f", applied(t, `providers:
- {name: burnt, traits: [COMPUTE_NODE], inventories: {VCPU: 8}}
- {name: spare, traits: [COMPUTE_NODE], inventories: {VCPU: 8}}
- {name: pool, inventories: {CUSTOM_VLAN: {ids: [100-109]}}}
- {name: seats, inventories: {CUSTOM_LICENCE: 9}}
`))
	succeed(t, n, "claim", "new", "burnt:VCPU=1", "pool:CUSTOM_VLAN=@100", "--name", "lost")
	succeed(t, n, "claim", "new", "burnt:VCPU=1", "spare:VCPU=1", "pool:CUSTOM_VLAN=@101", "--name", "migrating", "--for", "1h")
	succeed(t, n, "claim", "new", "seats:CUSTOM_LICENCE=1", "pool:CUSTOM_VLAN=@102", "--name", "no-machine")
	drain := func(args ...string) string {
		t.Helper()
		out, errs, code := run(t, "", append([]string{"drain", "--release", "--yes", "--wait", "1ms", "--endpoint", n.URL}, args...)...)
		if code != cmdutil.ExitOK {
			t.Fatalf("drain %v: got the exit code %d, want 0\n%s%s", args, code, out, errs)
		}
		return errs
	}
	notice := drain("burnt", "--dry-run")
	hasInOrder(t, notice, "no other machine", "lost: pool:CUSTOM_VLAN=@100")
	if strings.Contains(notice, "@101") {
		t.Errorf("got %q, want no notice for a claim that keeps a machine", notice)
	}
	drain("burnt")
	drain("seats")
	fails(t, n, cmdutil.ExitRejected, "claim", "show", "lost")
	hasInOrder(t, succeed(t, n, "claim", "show", "migrating"), "@101")
	hasInOrder(t, succeed(t, n, "claim", "show", "no-machine"), "@102")

	// No job can start on a canceled claim.
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	kept, err := c.Consumer(t.Context(), "migrating")
	if err != nil {
		t.Fatal(err)
	}
	if hold, _, err := c.HoldOf(t.Context(), kept.UUID, ""); err != nil || hold.CanceledBy != "" {
		t.Errorf("got the hold %+v and the error %v for a claim that keeps a machine, want it not canceled", hold, err)
	}
}
