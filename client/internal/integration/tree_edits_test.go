package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// An edit that also changed the Tree's base would be missing from the commit. One that changed shared contents would
// change another provider too.
func TestEachEditIsCommittedOrDiscardedWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		devices := func(metadata string, ids ...string) map[string][]wire.Device {
			var all []wire.Device
			for _, id := range ids {
				all = append(all, wire.Device{Identifier: id, Metadata: metadata})
			}
			return map[string][]wire.Device{"PCPU": all}
		}
		const avx, sse, custom = "HW_CPU_X86_AVX", "HW_CPU_X86_SSE", "CUSTOM_T"
		w := &world{r: random(t)}
		initial := []wire.PopulateProvider{{UUID: w.newUUID(), Name: "host"}}
		for _, name := range []string{"a", "twin"} {
			initial = append(initial, wire.PopulateProvider{
				UUID: w.newUUID(), Name: name, Parent: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 4}, "PCPU": {Total: 4}, "DISK_GB": {Total: 4}},
				Traits: []string{custom, avx}, Aggregates: []string{aggregate, consumer}, Resources: devices("", "0", "1", "2"),
			})
		}
		child := wire.CreateProvider{UUID: w.newUUID(), Name: "child", Parent: "a"}
		refill := wire.PopulateProvider{UUID: initial[1].UUID, Name: "a", Parent: "host", Inventories: vcpu(3), Traits: []string{sse}, Resources: devices("", "9")}

		_, c := startInMemory(t, 1)
		_, reference := startInMemory(t, 1) // it gets each edit as an operation
		for _, each := range []*client.Client{c, reference} {
			vocabulary(t, each)
			must(each.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{Populate: &wire.Populate{Providers: initial}}}}))(t)
		}
		tree := must(c.LoadTree(t.Context(), "host"))(t)
		for _, step := range []struct {
			edit func(*client.Tree) error
			op   wire.Op
		}{
			{func(e *client.Tree) error { return e.RemoveInventory("a", "VCPU", "DISK_GB") }, wire.Op{RemoveInventories: &wire.RemoveInventories{Provider: "a", Classes: []string{"VCPU", "DISK_GB"}}}},
			{func(e *client.Tree) error { return e.PutInventory("a", vcpu(8)) }, wire.Op{PutInventories: &wire.ChangeInventories{Provider: "a", Inventories: vcpu(8)}}},
			{func(e *client.Tree) error { return e.SetInventory("a", vcpu(2)) }, wire.Op{SetInventories: &wire.ChangeInventories{Provider: "a", Inventories: vcpu(2)}}},
			{func(e *client.Tree) error { return e.RemoveTraits("a", custom, sse) }, wire.Op{RemoveTraits: &wire.ChangeTraits{Provider: "a", Traits: []string{custom, sse}}}},
			{func(e *client.Tree) error { return e.AddTraits("a", sse, custom) }, wire.Op{AddTraits: &wire.ChangeTraits{Provider: "a", Traits: []string{sse, custom}}}},
			{func(e *client.Tree) error { return e.SetTraits("a", avx) }, wire.Op{SetTraits: &wire.ChangeTraits{Provider: "a", Traits: []string{avx}}}},
			{func(e *client.Tree) error { return e.RemoveAggregates("a", aggregate) }, wire.Op{RemoveAggregates: &wire.ChangeAggregates{Provider: "a", Aggregates: []string{aggregate}}}},
			{func(e *client.Tree) error { return e.AddAggregates("a", consumer2) }, wire.Op{AddAggregates: &wire.ChangeAggregates{Provider: "a", Aggregates: []string{consumer2}}}},
			{func(e *client.Tree) error { return e.SetAggregates("a", aggregate) }, wire.Op{SetAggregates: &wire.ChangeAggregates{Provider: "a", Aggregates: []string{aggregate}}}},
			{func(e *client.Tree) error { return e.RemoveResources("a", devices("x", "0", "2")) }, wire.Op{RemoveResources: &wire.ChangeResources{Provider: "a", Resources: devices("x", "0", "2")}}},
			{func(e *client.Tree) error { return e.AddResources("a", devices("", "3", "4")) }, wire.Op{AddResources: &wire.ChangeResources{Provider: "a", Resources: devices("", "3", "4")}}},
			{func(e *client.Tree) error { return e.AddResources("a", devices("m", "1")) }, wire.Op{AddResources: &wire.ChangeResources{Provider: "a", Resources: devices("m", "1")}}},
			{func(e *client.Tree) error { return e.SetResources("a", devices("", "5")) }, wire.Op{SetResources: &wire.ChangeResources{Provider: "a", Resources: devices("", "5")}}},
			{func(e *client.Tree) error { return e.Populate(refill) }, wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{refill}}}},
			{func(e *client.Tree) error { _, err := e.Create(child); return err }, wire.Op{CreateProvider: &child}},
			{func(e *client.Tree) error { return e.Move("a", "twin") }, wire.Op{MoveProvider: &wire.MoveProvider{Provider: "a", Parent: "twin"}}},
			{func(e *client.Tree) error { return e.Rename("a", "b") }, wire.Op{RenameProvider: &wire.RenameProvider{Provider: "a", Name: "b"}}},
			{func(e *client.Tree) error { return e.Remove("b") }, wire.Op{RemoveProvider: &wire.RemoveProvider{Provider: "b", Subtree: true}}},
		} {
			what, errDiscard := describe(step.op), errors.New("discard the edit")
			_, err := c.EditTree(t.Context(), "host", func(e *client.Tree) error { return errors.Join(step.edit(e), errDiscard) })
			if !errors.Is(err, errDiscard) {
				t.Fatalf("%s: got %v, want %v", what, err, errDiscard)
			}
			same(t, "the cluster after the discarded "+what, snapshot(t, must(c.LoadTree(t.Context(), "host"))(t)), snapshot(t, tree))

			must(reference.Txn(t.Context(), wire.Txn{Ops: []wire.Op{step.op}}))(t)
			want := snapshot(t, must(reference.LoadTree(t.Context(), "host"))(t))
			ok(t, step.edit(tree))
			same(t, "the Tree after "+what, snapshot(t, tree), want)
			must(tree.Commit(t.Context()))(t)
			same(t, "the cluster after the committed "+what, snapshot(t, must(c.LoadTree(t.Context(), "host"))(t)), want)
			if left := tree.Diff(); len(left.Ops) > 0 {
				t.Fatalf("after the committed %s: got the difference %s, want none", what, describeAll(left))
			}
		}
	})
}
