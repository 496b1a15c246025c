package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestRefusalNamesTheSiblingWithTheTrait(t *testing.T) {
	n := clienttest.New(t)
	const farm = `providers: [{name: pc, traits: [COMPUTE_NODE], inventories: {VCPU: 4}, children: [
  {name: android, inventories: {CUSTOM_PHONE: 1}}, {name: ipad, traits: [CUSTOM_IOS], inventories: {CUSTOM_TABLET: 1}}]}]`
	if _, errs, code := run(t, farm, "apply", "-f", "-", "--endpoint", n.URL); code != cmdutil.ExitOK {
		t.Fatalf("apply: exit code %d: %s", code, errs)
	}
	const want = "no trait CUSTOM_IOS (ipad matches, but has none of the requested classes)"
	out, errs, code := run(t, "", "claim", "new", "--find", "CUSTOM_PHONE=1", "--trait", "CUSTOM_IOS", "--endpoint", n.URL)
	if code == cmdutil.ExitOK || !strings.Contains(out+errs, want) {
		t.Errorf("got the exit code %d and\n%s%s\nwant a refusal with %q", code, out, errs, want)
	}
	succeed(t, n, "claim", "new", "--find", "VCPU=1", "--trait", "CUSTOM_IOS")
}
