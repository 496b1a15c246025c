package roster

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// nodeB is a network on which every call reaches a peer that authenticates as node b.
type nodeB struct {
	peer.Network
	hello peer.Hello
}

type namingLayer struct{ raft.StreamLayer }

func (namingLayer) NamesPeers() bool { return true }

func (nodeB) Raft() raft.StreamLayer { return namingLayer{} }

func (n nodeB) Call(ctx context.Context, _ string, _ peer.Verb, _ []byte) ([]byte, error) {
	if answerer := peer.ResponderOf(ctx); answerer != nil {
		if answerer.Want != "" && answerer.Want != "b" {
			return nil, errors.New("another node responds")
		}
		answerer.Name = "b"
	}
	return json.Marshal(n.hello)
}

func TestCallReachesOnlyMemberOfAddress(t *testing.T) {
	for member, want := range map[string]bool{"": true, "b": true, "c": false} {
		caller := NewCaller(nodeB{}, func(string) string { return member })
		if _, err := caller.Call(t.Context(), "host:1", peer.VerbTerm, nil); (err == nil) != want {
			t.Errorf("a call to the address of member %q: got %v; want success: %t", member, err, want)
		}
	}
}

func TestHelloMustMatchAuthenticatedNode(t *testing.T) {
	for _, c := range []struct {
		nodeID, raftID string
		want           bool
	}{{"b", "b@1", true}, {"c", "b@1", false}, {"b", "c@1", false}} {
		caller := NewCaller(nodeB{hello: peer.Hello{NodeID: c.nodeID, RaftID: c.raftID}}, func(string) string { return "c" })
		if _, err := caller.GreetNode(t.Context(), "host:1", ""); (err == nil) != c.want {
			t.Errorf("a Hello of node %s and server %s: got %v; want success: %t", c.nodeID, c.raftID, err, c.want)
		}
	}
}
