package render

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestShortageCallsAnIncompleteCountALowerBound(t *testing.T) {
	for incomplete, want := range map[bool]string{false: "a has 1, and 255 others", true: "a has 1, and at least 255 others"} {
		s := &wire.Shortage{Holders: []wire.Holder{{Name: "a", Amount: 1}}, MoreHolders: 255, HoldersIncomplete: incomplete}
		if got := ShortageText(s); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want it to end in %q", got, want)
		}
	}
}
