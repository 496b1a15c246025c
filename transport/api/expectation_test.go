package api

import (
	"context"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// mixedNode reports the rules of level 8 while old is set.
type mixedNode struct {
	*storetest.Node
	old bool
}

func (n *mixedNode) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	view, err := n.Node.Read(ctx, level, index)
	if err == nil && n.old {
		view = new(*view)
		view.Tree = view.Tree.WithRules(tree.RulesFourth)
	}
	return view, err
}

func TestProviderHasWithOldMembers(t *testing.T) {
	node := &mixedNode{Node: newNode(), old: true}
	s := newTestServer(t, node, Config{})
	doRequest(t, s, "POST", "/v1/providers", `{"name": "a"}`)
	send := func(id uint32, fallback, want string) {
		t.Helper()
		txn := `{"preconditions": [{"provider_has": {"provider": "a", "aggregates": []` + fallback + `}}],
			"ops": [{"add_traits": {"provider": "a", "traits": ["COMPUTE_NODE"]}}]}`
		if _, body := doRequest(t, s, "POST", "/v1/txn", txn, wire.HeaderRequestID, requestID(id).String()); !strings.Contains(body, want) {
			t.Errorf("request %d: got %s, want %s", id, body, want)
		}
	}
	const generation0 = `, "fallback": {"provider": "a", "generation": 0}`
	send(101, "", "upgrade all members")
	send(102, generation0, `"revision":2`)
	send(103, generation0, "has generation 1, not 0")
	node.old = false
	send(102, generation0, `"replayed":true`)
	send(104, generation0, `"revision":3`)
}
