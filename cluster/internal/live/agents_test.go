package live

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

func TestAgentVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, two := tree.UUID{1}, tree.UUID{2}
		state, _, rejected := tree.New().Apply(0, tree.Txn{Ops: []tree.Op{
			tree.CreateProvider{UUID: one, Name: "gpu-1"}, tree.CreateProvider{UUID: two, Name: "gpu-2"},
		}}, nil)
		if rejected != nil {
			t.Fatalf("creating the hosts failed: %v", rejected)
		}
		var a agents
		for _, agent := range []Agent{{one, "1.0.0", 60}, {two, "1.0.0", 10}, {one, "1.1.0", 60}, {tree.UUID{3}, "0.1.0", 60}} {
			a.put(state, agent)
		}
		want := []AgentVersion{{"1.0.0", 1, []string{"gpu-2"}}, {"1.1.0", 1, []string{"gpu-1"}}}
		if got := a.byVersion(state); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		time.Sleep(20 * time.Second)
		if got := a.byVersion(state); !reflect.DeepEqual(got, want[1:]) {
			t.Errorf("after gpu-2 has missed two heartbeats: got %v, want %v", got, want[1:])
		}
	})
}
