package integration

import (
	"strings"
	"testing"
	"time"

	server "github.com/treenode/treenode/cluster"
)

func TestJoinTokens(t *testing.T) {
	cluster, c := start(t, 1)
	cluster.nodes[0].Node.Tokens = []server.JoinToken{{ID: "0123", Node: "n4", UsedBy: "n4@a"}}
	made, err := c.MakeJoinToken(t.Context(), "n4", time.Minute)
	if err != nil || !strings.HasPrefix(made.Token, "tnj-"+made.ID+"-") || made.Node != "n4" {
		t.Errorf("made %+v, %v", made, err)
	}
	list, err := c.JoinTokens(t.Context())
	if err != nil || len(list.Tokens) != 2 || list.Tokens[0].UsedBy != "n4@a" {
		t.Errorf("listed %+v, %v", list, err)
	}
	if err := c.RevokeJoinToken(t.Context(), "0123"); err != nil {
		t.Error(err)
	}
}
