package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestUsageSinceRejectsBadFlags(t *testing.T) {
	n := clienttest.New(t)
	for flags, want := range map[string]string{
		"--by model":                "such as --since 30d",
		"--report --user eva":       "cannot be combined with --report",
		"--until 1d":                "requires --since",
		"--since=":                  "--since: the value is empty",
		"--since lately":            "is not a duration",
		"--since 1d --until 2d":     "is not after --since",
		"--since 1d --until soon":   "until: ",
		"--since 1d --by type":      "not one of user, project, model",
		"--since 1d --below rack-1": "cannot be combined with --since",
	} {
		if got := fails(t, n, cmdutil.ExitUsage, strings.Fields("usage "+flags)...); !strings.Contains(got, want) {
			t.Errorf("usage %s: got error %q, want %q in it", flags, got, want)
		}
	}
	if _, errs, code := run(t, "", "usage", "--since", "30d", "--endpoint", n.URL); code == 0 || !strings.Contains(errs, "serve --audit-dir") {
		t.Errorf("without an audit log: exit code %d: %s", code, errs)
	}
}
