package render

import (
	"strings"
	"testing"
	"time"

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

func TestShortageNamesCleaningsAndRests(t *testing.T) {
	ends := time.Date(2020, 1, 2, 3, 4, 0, 0, time.Local)
	s := &wire.Shortage{
		Provider: "lab", ResourceClass: "CUSTOM_BOARD", Needed: 2, Dirty: 3, Cleaning: 1, Failed: 1, Resting: 2, FirstRestEnds: &ends,
		Holders: []wire.Holder{{Name: "a", Amount: 1}}, MoreHolders: 4,
	}
	const want = "needs 2 BOARD, 0 free on lab: 3 dirty, 1 being cleaned, 1 dirty after a failed cleaning, " +
		"2 resting until 2020-01-02 03:04 or later, a has 1, and 4 others"
	if got := ShortageText(s); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
