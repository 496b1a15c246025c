package submit

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestDismissCommandUsesOnlyANameThatWasGiven(t *testing.T) {
	failed := []wire.Job{{ID: "a1", Name: "train", State: wire.JobFailed}, {ID: "b2", Name: "train", State: wire.JobFailed}}
	for after, want := range map[string]string{"train": "treenode dismiss --state failed train", "a1,b2": "treenode dismiss a1 b2"} {
		if got := dismissCommand(failed, strings.Split(after, ",")); got != want {
			t.Errorf("--after %s: got %q, want %q", after, got, want)
		}
	}
}
