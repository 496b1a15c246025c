package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// A consumer's name works in every command while it has a claim.
func TestNamedConsumer(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "train-7")
	succeed(t, n, "claim", "set", "train-7", "node1_NUMA0:VCPU=2,MEMORY_MB=1GiB")
	for _, line := range []string{"claim show train-7", "claim list node1_NUMA0"} {
		if out := succeed(t, n, strings.Fields(line)...); !strings.Contains(out, "train-7") || !strings.Contains(out, "MEMORY_MB=1024,VCPU=2") {
			t.Errorf("%s printed\n%s\nwant train-7 with MEMORY_MB=1024,VCPU=2", line, out)
		}
	}
	if errs := fails(t, n, cmdutil.ExitRejected, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "train-7"); !strings.Contains(errs, "duplicate_name") {
		t.Errorf("got error %q, want duplicate_name", errs)
	}
	if out := succeed(t, n, "claim", "list", "node1_NUMA0"); strings.Count(out, "VCPU") != 2 {
		t.Errorf("the refused claim is there, or others are not:\n%s", out)
	}
	succeed(t, n, "claim", "release", "train-7")
	fails(t, n, cmdutil.ExitRejected, "claim", "show", "train-7")
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "train-7")
}
