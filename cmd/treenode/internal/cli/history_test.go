package cli

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// An invalid value is reported with its flag and the expected form, not with parser internals.
func TestInvalidFlagValues(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"history host --last all", `--last: a whole number is needed, not "all"`}, {"top --every 1", `--every: a duration such as 30s, 5m or 7d is needed, not "1": write 1s`},
		{"watch --objects=none", `--objects: true or false is needed, not "none"`},
	} {
		if _, errs, code := run(t, "", strings.Fields(c.args)...); code != cmdutil.ExitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%s: exit code %d, %s", c.args, code, errs)
		}
	}
}
