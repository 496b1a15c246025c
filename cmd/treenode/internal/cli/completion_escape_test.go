package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// A shell prints completions as they are, and treats tabs and newlines in them as separators.
func TestCompletionOmitsNamesWithControls(t *testing.T) {
	t.Setenv("TREENODE_ENDPOINT", clienttest.New(t).URL)
	for _, name := range []string{"a\x1b[7m", "a\u009b7m", "a\u202eb", "a\tc", "a\nd", "a grüß"} {
		if _, errs, code := run(t, "", "provider", "create", name); code != cmdutil.ExitOK {
			t.Fatalf("creating %q: got exit code %d and %q, want success", name, code, errs)
		}
	}
	out, _, _ := run(t, "", "__complete", "provider", "show", "a")
	if got, _, _ := strings.Cut(out, "\n:"); got != "a grüß" {
		t.Errorf("got %q, want only the name without controls", out)
	}
}
