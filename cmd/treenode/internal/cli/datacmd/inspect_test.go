package datacmd

import (
	"errors"
	"testing"

	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// Corruption takes precedence over a contradiction, because it may be the cause.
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
		if err := reportError(c.r); err != nil {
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
