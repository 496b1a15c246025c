package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestMovingNovaHostBelowRackWarns(t *testing.T) {
	n := clienttest.New(t)
	for _, line := range []string{
		"provider create rack",
		"provider create compute", "trait set compute COMPUTE_NODE COMPUTE_VOLUME_EXTEND",
		"provider create owned", "trait set owned OWNER_NOVA",
		"provider create native", "trait set native COMPUTE_NODE",
	} {
		succeed(t, n, strings.Fields(line)...)
	}
	const farm = "providers: [{name: rack, children: [{name: native}, {name: added}, {name: compute}]}]"
	for _, c := range []struct {
		line  string
		warns bool
	}{
		{"provider move native --parent rack", false},
		{"provider move owned rack -o json", true},
		{"provider move compute --parent rack --dry-run", true},
		{"provider move compute --parent rack", true},
		{"provider move compute --to-root", false},
		{"diff -f -", true},
		{"apply -f -", true},
	} {
		_, errs, code := run(t, farm, append(strings.Fields(c.line), "--endpoint", n.URL)...)
		if warns := strings.HasPrefix(errs, "warning: Nova manages "); code != cmdutil.ExitOK || warns != c.warns {
			t.Errorf("treenode %s: exit code %d and standard error %q; want 0, and a warning: %t", c.line, code, errs, c.warns)
		}
	}
}
