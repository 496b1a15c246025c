package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

func TestTokenFromStandardInput(t *testing.T) {
	n := clienttest.New(t)
	check := func(args ...string) {
		t.Helper()
		// The store gives rights only to the token "admin".
		for in, want := range map[string]int{"admin\n": cmdutil.ExitOK, "guest\n": cmdutil.ExitRejected} {
			if _, errs, code := run(t, in, append(args, "--endpoint", n.URL)...); code != want {
				t.Errorf("%q with the input %q: got exit code %d, want %d: %s", args, in, code, want, errs)
			}
		}
	}
	check("backup", "-", "--token-file", "-")
	check("list", "providers", "--token-file", "-")
	t.Setenv("TREENODE_TOKEN_FILE", "-")
	check("tree")
}

func TestTokenFromStandardInputRejected(t *testing.T) {
	n := clienttest.New(t)
	t.Setenv("TREENODE_ENDPOINTS", n.URL)
	t.Setenv("TREENODE_TOKEN_FILE", "-")
	for _, c := range []struct{ in, command, want string }{
		{"", "tree", "standard input: the value is empty"},
		{"tn_secret\nmore", "tree", "several lines"},
		{strings.Repeat("x", remote.MaxTokenFileBytes+1), "tree", "too long"},
		{"tn_secret", "txn -f -", "needs it too"},
		{"tn_secret", "apply -f -", "needs it too"},
		{"admin", "import --file -", "needs it too"},
		{"tn_secret", "retry sweep", "cannot be used to start a job"},
	} {
		out, errs, code := run(t, c.in, strings.Fields(c.command)...)
		if code != cmdutil.ExitUsage || !strings.Contains(errs, c.want) || strings.Contains(out+errs, "tn_secret") {
			t.Errorf("%s: got exit code %d and %q, want %d and %q, without the token", c.command, code, out+errs, cmdutil.ExitUsage, c.want)
		}
	}
}
