package session

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestLosesConditions(t *testing.T) {
	change := func(before, after string) wire.Change {
		return wire.Change{Kind: "conditions", Consumer: "web", Class: "VCPU", Before: before, After: after}
	}
	for name, c := range map[string]struct {
		changes []wire.Change
		want    bool
	}{
		"a release":           {[]wire.Change{change("trait=A", "")}, true},
		"a move":              {[]wire.Change{change("trait=A", ""), change("", "trait=A")}, false},
		"a move that forgets": {[]wire.Change{change("trait=A", ""), change("", "trait=B")}, true},
		"a migration":         {[]wire.Change{change("trait=A", "side=source trait=A"), change("", "side=target trait=A")}, false},
	} {
		if got := losesConditions(c.changes); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
