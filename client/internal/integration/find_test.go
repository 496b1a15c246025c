package integration

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// A candidate that is found can be claimed, and is gone then.
func TestFind(t *testing.T) {
	_, c := start(t, 1)
	ctx := t.Context()
	must(c.CreateProvider(ctx, root("host")))(t)
	must(c.SetInventories(ctx, "host", vcpu(3)))(t)
	q := wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 2}}}}
	found := must(c.Find(ctx, q))(t)
	if len(found.Candidates) != 1 || !found.Complete || found.Candidates[0].Allocations[0].Name != "host" {
		t.Fatalf("found %+v", found)
	}
	must(c.Claim(ctx, found.Candidates[0].Claim(consumer)))(t)
	if found = must(c.Find(ctx, q))(t); len(found.Candidates) != 0 {
		t.Errorf("found %+v", found)
	}
	_, err := c.Find(ctx, wire.Question{})
	wantError(t, err, wire.Rejected, wire.CodeInvalid)
}
