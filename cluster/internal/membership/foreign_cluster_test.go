package membership

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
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
		if _, err := w.Append(fsm.EncodeLevel(1, fsm.LevelRules, [16]byte{}))(); err != nil {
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

// Of clusters that find each other, one with data survives, or else the one with the lowest ID.
func TestChoiceOfSurvivingCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			empty, withData string // the IDs of the other clusters; this one is m
			silentAddress   bool
			wait            time.Duration
			want            string
		}{
			"data first":             {empty: "a", withData: "z", want: "z"},
			"the lowest ID":          {empty: "c a b", want: "a"},
			"a higher ID":            {empty: "z", wait: yieldTimeout - 1},
			"a higher ID that stays": {empty: "z", wait: yieldTimeout, want: "z"},
			"a silent address":       {empty: "a", silentAddress: true, wait: unreachableTimeout - 1},
			"a long silence":         {empty: "a", silentAddress: true, wait: unreachableTimeout, want: "a"},
		} {
			w, m := newLeader(t, "n1")
			m.Level, m.Owner = fsm.Level, datadir.NewOwner("", datadir.Identity{ClusterID: "m"})
			m.foreign.started, m.foreign.firstSeen = time.Now(), map[string]time.Time{}
			var others []peer.Hello
			for id := range strings.FieldsSeq(c.empty + " " + c.withData) {
				w.nodes[id] = peer.Hello{ClusterID: id, Peer: id, Yields: id != c.withData}
				others = append(others, w.nodes[id])
			}
			_, err := w.Append(fsm.EncodeLevel(1, fsm.LevelRules, [16]byte{}))()
			err = errors.Join(err, m.maybeDissolve(others, !c.silentAddress))
			time.Sleep(c.wait)
			err = errors.Join(err, m.maybeDissolve(others, !c.silentAddress))
			if got := w.View().GivenUpFor(); err != nil || got != c.want {
				t.Errorf("%s: dissolved into %q, %v; want %q", name, got, err, c.want)
			}
		}
	})
}
