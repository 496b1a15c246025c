package applycmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// Each provider's precondition is in the first step that changes it.
func TestSteps(t *testing.T) {
	all := wire.Txn{}
	for _, p := range []string{"a", "b", "a", "c"} {
		all.Ops = append(all.Ops, wire.Op{AddTraits: &wire.ChangeTraits{Provider: p}})
	}
	all.Ops = append(all.Ops, wire.Op{CreateProvider: &wire.CreateProvider{UUID: "d", Name: "e"}})
	for _, p := range []string{"c", "a", "b"} {
		all.Preconditions = append(all.Preconditions, wire.Precondition{ProviderGeneration: &wire.ProviderGeneration{Provider: p}})
	}
	for _, p := range []string{"d", "e"} {
		all.Preconditions = append(all.Preconditions, wire.Precondition{ProviderAbsent: &p})
	}
	var got strings.Builder
	for _, step := range splitTxn(all, 2) {
		for _, p := range step.Preconditions {
			if p.ProviderAbsent != nil {
				got.WriteString("no " + *p.ProviderAbsent + " ")
				continue
			}
			got.WriteString(p.ProviderGeneration.Provider)
		}
		got.WriteString(render.Number(len(step.Ops)) + " ")
	}
	if got.String() != "ab2 c2 no d no e 1 " {
		t.Error(got.String())
	}
}
