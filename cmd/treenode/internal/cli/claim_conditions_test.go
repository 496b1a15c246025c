package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// wantNeeds compares the conditions that "claim show" prints for "web".
func wantNeeds(t *testing.T, n *clienttest.Store, want string) {
	t.Helper()
	var lines []string
	for line := range strings.Lines(succeed(t, n, "claim", "show", "web")) {
		if text, ok := strings.CutPrefix(line, "needs"); ok {
			lines = append(lines, strings.TrimSpace(text))
		}
	}
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("got the conditions %q, want %q", got, want)
	}
}

func TestClaimIsToldItsConditionsOnce(t *testing.T) {
	n := storeToEvacuate(t, "new --name web --for 1h slow:VCPU=2 net:IPV4_ADDRESS=@10.1.0.5")
	wantNeeds(t, n, "")
	succeed(t, n, strings.Fields("claim require web vcpu --trait CUSTOM_FAST --member-of site")...)
	succeed(t, n, strings.Fields("claim require web slow:VCPU --below rack-2")...)
	wantNeeds(t, n, "VCPU: trait CUSTOM_FAST; member of site; below rack-2")
	succeed(t, n, "claim", "move", "web")
	wantClaimOfWeb(t, n, "fast:VCPU=2 net:IPV4_ADDRESS=@10.1.0.5")
	succeed(t, n, strings.Fields("claim move web --forget --trait CUSTOM_TAPE")...)
	wantNeeds(t, n, "VCPU: trait CUSTOM_TAPE")
	succeed(t, n, strings.Fields("claim require web VCPU --forget")...)
	wantNeeds(t, n, "")
	hasInOrder(t, succeed(t, n, "claim", "show", "web"), "ends")

	hasInOrder(t, fails(t, n, cmdutil.ExitUsage, "claim", "require", "web", "VCPU"), "a condition is required")
	hasInOrder(t, fails(t, n, cmdutil.ExitUsage, "claim", "require", "web", "VCPU", "--model", "h100"), "PGPU")
	hasInOrder(t, fails(t, n, cmdutil.ExitRejected, "claim", "require", "web", "fast:VCPU", "--trait", "CUSTOM_FAST"), "nothing that matches")
	hasInOrder(t, fails(t, n, cmdutil.ExitRejected, "claim", "require", "web", "VCPU", "--trait", "CUSTOM_FSAT"), "CUSTOM_FSAT")
}

func TestUndoRestoresConditions(t *testing.T) {
	const needs = "VCPU: trait CUSTOM_FAST; member of site; below rack-1"
	for _, line := range []string{"release web", "replace web net:IPV4_ADDRESS=1", "replace web fast:VCPU=1"} {
		t.Run(line, func(t *testing.T) {
			n := storeToEvacuate(t, "new --name web --find VCPU=2 --trait CUSTOM_FAST --member-of site --below rack-1")
			undo(t, n, succeed(t, n, strings.Fields("claim "+line)...))
			wantClaimOfWeb(t, n, "old:VCPU=2")
			wantNeeds(t, n, needs)
		})
	}
}

// An addition could not restore the conditions, or the sides.
func TestDropOfConditionsHasNoUndo(t *testing.T) {
	for _, before := range []string{"require web VCPU --trait CUSTOM_FAST", migrateWeb} {
		n := storeToEvacuate(t, "new --name web "+webOnOld, before)
		if out := succeed(t, n, "claim", "drop", "web", "old"); strings.Contains(out, "To undo it") {
			t.Errorf("after %q, got\n%s\nwant no undo", before, out)
		}
	}
}
