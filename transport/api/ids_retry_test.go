package api

import (
	"context"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/transport/wire"
)

// stalledNode is a follower that applies nothing after its old view, unless a read makes it.
type stalledNode struct{ laggingNode }

func (n stalledNode) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	if level == cluster.Session && index <= n.old.Index {
		return n.old, nil
	}
	return n.laggingNode.Read(ctx, level, index)
}

func TestRetryNamesNoIDOfAnotherClaim(t *testing.T) {
	const address = "10.8.0.77"
	for name, body := range map[string]string{
		"named pool": `{"consumers": [{"uuid": "` + claimID(1) + `", "allocations": [{"provider": "other", "resources": {"IPV4_ADDRESS": 1}}]}]}`,
		"search":     `{"find": {"consumers": ["` + claimID(1) + `"], "question": {"groups": [{"resources": {"IPV4_ADDRESS": 1}}]}}}`,
	} {
		l := newStoredLab(t)
		l.want(200, "olga", "PATCH /v1/providers/other/inventories", `{"inventories": {"IPV4_ADDRESS": {"ids": "`+address+`"}}}`)
		send := func() string {
			return l.want(200, "olga", "POST /v1/claims?changes=true", body, wire.HeaderRequestID, requestID(500).String())
		}
		for _, attempt := range []string{"first attempt", "retry"} {
			if text := send(); strings.Count(text, address) != 2 {
				t.Errorf("%s, %s: got %s, want %s in chosen and in changes", name, attempt, text, address)
			}
		}
		behind := stalledNode{laggingNode{l.node, l.node.View()}}
		l.want(200, "olga", "DELETE /v1/consumers/"+claimID(1), "")
		l.txn(200, "olga", claimAddress(2, address))
		l.s = newTestServer(t, behind, Config{Auth: l})
		if text := send(); strings.Contains(text, address) {
			t.Errorf("%s, late retry: got %s, want it without %s", name, text, address)
		}
	}
}
