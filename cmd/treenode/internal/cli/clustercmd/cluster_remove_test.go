package clustercmd

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestToleranceAfterRemoval(t *testing.T) {
	up := func(id string) wire.Member {
		return wire.Member{ID: id, RaftID: id + "@a", Role: "voter", Healthy: true}
	}
	for want, others := range map[string][]wire.Member{
		"The cluster now has 2 nodes. One more failure would stop it.":            {{ID: "n4", Role: "nonvoter", Healthy: true}},
		"The cluster now has 3 nodes. 1 more may fail.":                           {up("n4")},
		"The cluster now has 3 nodes (away: n4). One more failure would stop it.": {{ID: "n4", Role: "nonvoter", Demoted: true}},
		"The cluster now has 4 nodes (away: n5). One more failure would stop it.": {up("n4"), {ID: "n5", Role: "voter"}},
	} {
		for _, id := range []string{"n3", "n3@a"} {
			if got := toleranceWithout(append([]wire.Member{up("n1"), up("n2"), up("n3")}, others...), id); got != want {
				t.Errorf("without %s: got %q, want %q", id, got, want)
			}
		}
	}
}
