package datacmd

import (
	"errors"
	"testing"

	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// Damage counts more than a contradiction: what could not be read may explain it.
func TestInspectVerdict(t *testing.T) {
	whole := &offline.DirectoryState{Index: 7}
	broken := &offline.DirectoryState{Index: 7, Violation: "state invariant: provider 1"}
	for _, c := range []struct {
		name string
		r    offline.DirectoryReport
		want int
	}{
		{"whole", offline.DirectoryReport{State: whole}, cmdutil.ExitOK},
		{"contradiction", offline.DirectoryReport{State: whole, Contradictions: []string{"a snapshot"}}, cmdutil.ExitFailure},
		{"invariant", offline.DirectoryReport{State: broken}, cmdutil.ExitFailure},
		{"damage", offline.DirectoryReport{State: broken, Contradictions: []string{"a snapshot"}, Damage: []string{"entry 3"}}, cmdutil.ExitCorrupt},
	} {
		got := cmdutil.ExitOK
		if err := verdictOn(c.r); err != nil {
			var coded *cmdutil.CodeError
			if !errors.As(err, &coded) {
				t.Fatalf("%s: %v has no exit code", c.name, err)
			}
			got = coded.Code
		}
		if got != c.want {
			t.Errorf("%s: exit code %d, want %d", c.name, got, c.want)
		}
	}
}
