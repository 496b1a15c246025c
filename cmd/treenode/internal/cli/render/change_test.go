package render

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestChangeLineOfAClaimThatEndedInAnOutage(t *testing.T) {
	c := wire.Change{Kind: "unclaimed", Consumer: "job", Field: "last_seen", After: "2026-01-01T00:00:00Z"}
	const want = "+ job counts only until 2026-01-01T00:00:00Z because of an outage"
	if got := ChangeLine(&c, nil); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
