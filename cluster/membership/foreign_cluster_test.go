package membership

import (
	"testing"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// An empty cluster dissolves only if it has one member, and the other cluster stays and would admit that node.
func TestDissolveOnlyIntoJoinableCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other  peer.Hello
		member string // a second one
		want   string
	}{
		"joinable":         {other: peer.Hello{ClusterID: "c"}, want: "c"},
		"two members":      {other: peer.Hello{ClusterID: "c"}, member: "n2"},
		"dissolving too":   {other: peer.Hello{ClusterID: "c", Leaving: true}},
		"replaced":         {other: peer.Hello{ClusterID: "d"}},
		"the same node ID": {other: peer.Hello{ClusterID: "c", NodeID: "n1"}},
		"requires a token": {other: peer.Hello{ClusterID: "c", NeedsToken: true}},
		"a newer version":  {other: peer.Hello{ClusterID: "c", Level: fsm.Level + 1}},
	} {
		w, m := newLeader(t, "n1", c.member)
		m.Level = fsm.Level
		if _, err := w.Append(fsm.EncodeLevel(1, fsm.LevelRules))(); err != nil {
			t.Fatal(err)
		}
		w.nodes["other:1"] = c.other
		err := m.dissolve(peer.Hello{ClusterID: "c", Peer: "other:1"})
		if got := w.View().GivenUpFor(); got != c.want {
			t.Errorf("%s: dissolved into %q, %v; want %q", name, got, err, c.want)
		}
		dissolved := c.want != ""
		if got := m.IsLeaving(); got != dissolved {
			t.Errorf("%s: IsLeaving() = %t, want %t", name, got, dissolved)
		}
		if err := m.AddMember(t.Context(), "n3@a", "n3:1", true); (err != nil) != dissolved {
			t.Errorf("%s: AddMember() = %v, want a refusal: %t", name, err, dissolved)
		}
	}
}
