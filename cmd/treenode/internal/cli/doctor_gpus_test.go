package cli

import (
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/transport/wire"
)

func TestUserSeesGPUFaults(t *testing.T) {
	l := newLab(t)
	l.expect("", "provider create box", 0)
	l.expect("", "inventory set box PGPU=1", 0)
	cordon := wire.CordonProvider{Provider: "box", Reason: wire.AgentReason + nvsmi.Mismatch.Reason()}
	c, err := client.New([]string{l.store.URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := c.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{Cordon: &cordon}}}); err != nil {
		t.Fatal(err)
	}
	l.expect("ida", "status", 0, "box (GPU", nvsmi.Mismatch.Remedy)
	l.expect("ida", "doctor --timeout 1m", cmdutil.ExitFailure, "denies access", "box (GPU", nvsmi.Mismatch.Remedy)
}
