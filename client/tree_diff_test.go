package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func numberedUUID(n int) string { return fmt.Sprintf("a0000000-0000-4000-8000-%012d", n) }

// loadedHost returns a Tree with a host at generation 7 and its child at generation 3.
func loadedHost(t *testing.T, c *Client) *Tree {
	t.Helper()
	var resp wire.Providers
	text := fmt.Sprintf(`{"providers": [
		{"uuid": %[1]q, "name": "host", "generation": 7, "traits": ["CUSTOM_A"], "aggregates": [%[3]q],
			"inventories": {"VCPU": {"total": 8, "allocation_ratio": 1, "used": 5}, "DISK_GB": {"total": 100, "allocation_ratio": 1, "used": 1}},
			"resources": {"PGPU": [{"identifier": "x"}]}},
		{"uuid": %[2]q, "name": "child", "parent": %[1]q, "generation": 3}]}`, numberedUUID(1), numberedUUID(2), numberedUUID(9))
	tree := NewTree(c)
	if err := errors.Join(json.Unmarshal([]byte(text), &resp), tree.addLoaded(resp)); err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestEveryRequiredConditionIsSent(t *testing.T) {
	required := []Precondition{{StateRevision: new(uint64(4))}, {ProviderAbsent: new("a")}, {ProviderAbsent: new("b")}}
	for _, opts := range [][]CommitOption{
		{Require(required...)},
		{Require(required[0]), IgnoreClaims(), Require(required[1:]...), Require()},
	} {
		tree := loadedHost(t, nil)
		if err := tree.AddTraits("host", "CUSTOM_B"); err != nil {
			t.Fatal(err)
		}
		for range 2 { // EditTree uses the same options for each attempt
			if got := tree.Diff(opts...).Preconditions; len(got) == 0 || !reflect.DeepEqual(got[1:], required) {
				t.Errorf("got the preconditions %s, want the host's and then %s", jsonOf(t, got), jsonOf(t, required))
			}
		}
	}
}

func TestIgnoreClaimsGuardsExactlyWhatChanges(t *testing.T) {
	put := func(inventories map[string]Inventory) func(*Tree) error {
		return func(tree *Tree) error { return tree.PutInventory("host", inventories) }
	}
	both := []string{"DISK_GB", "VCPU"}
	vcpu := map[string]Inventory{"VCPU": withDefaults(Inventory{Total: 8})}
	all := map[string]Inventory{"VCPU": vcpu["VCPU"], "DISK_GB": withDefaults(Inventory{Total: 100})}
	traits, aggregates, gpus := []string{"CUSTOM_A"}, []string{numberedUUID(9)}, map[string][]Device{"PGPU": {{Identifier: "x"}}}
	for name, c := range map[string]struct {
		edit func(*Tree) error
		want wire.ProviderHas
	}{
		"traits":     {func(tree *Tree) error { return tree.SetTraits("host", "CUSTOM_B") }, wire.ProviderHas{Traits: traits}},
		"aggregates": {func(tree *Tree) error { return tree.SetAggregates("host", numberedUUID(8)) }, wire.ProviderHas{Aggregates: aggregates}},
		"metadata": {func(tree *Tree) error {
			return tree.AddResources("host", map[string][]Device{"PGPU": {{Identifier: "x", Metadata: "new"}}})
		}, wire.ProviderHas{Resources: gpus}},
		"removal": {
			func(tree *Tree) error { return tree.Remove("host") },
			wire.ProviderHas{Name: "host", Inventories: all, Traits: traits, Aggregates: aggregates, Resources: gpus},
		},
		"removed classes": {func(tree *Tree) error { return tree.RemoveInventory("host", both...) }, wire.ProviderHas{Classes: both, Inventories: all}},
		"growth":          {put(map[string]Inventory{"VCPU": {Total: 9}}), wire.ProviderHas{Classes: both[1:], Inventories: vcpu}},
		"same capacity":   {put(map[string]Inventory{"VCPU": {Total: 4, AllocationRatio: 2}}), wire.ProviderHas{Classes: both[1:], Inventories: vcpu}},
		"shrinking below and above the usage": {
			put(map[string]Inventory{"VCPU": {Total: 2}, "DISK_GB": {Total: 100, Reserved: 20, AllocationRatio: 0.5}}),
			wire.ProviderHas{Classes: both, Inventories: all, MaxUsed: map[string]int64{"VCPU": 5, "DISK_GB": 40}},
		},
	} {
		tree := loadedHost(t, nil)
		if err := c.edit(tree); err != nil {
			t.Fatalf("%s: the edit returned %v, want success", name, err)
		}
		c.want.Provider = numberedUUID(1)
		if got, want := jsonOf(t, tree.Diff(IgnoreClaims()).Preconditions[0].ProviderHas), jsonOf(t, c.want); got != want {
			t.Errorf("%s: got the guard\n%s, want\n%s", name, got, want)
		}
	}
}

func TestEveryAffectedProviderIsGuarded(t *testing.T) {
	tree := loadedHost(t, nil)
	_, errA := tree.NewRoot("a")
	_, errB := tree.NewRoot("b")
	if err := errors.Join(errA, errB, tree.Move("child", "a"), tree.Move("host", "b"), tree.Rename("host", "h"), tree.Rename("child", "c")); err != nil {
		t.Fatal(err)
	}
	want := []string{"a exists", "a exists", "b exists", "b exists", "child changed", "child moved", "child renamed", "host changed", "host moved", "host renamed"}
	for _, ignoreClaims := range []bool{false, true} {
		options := commitOptionsOf(nil)
		options.ignoreClaims = ignoreClaims
		p := tree.buildPlan(options, claimMoves{})
		var got []string
		for _, g := range p.guards {
			got = append(got, g.name+" "+string(g.reason))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || len(p.txn.Preconditions) != len(want) {
			t.Errorf("IgnoreClaims %t: got %d preconditions for %q, want one for each of %q", ignoreClaims, len(p.txn.Preconditions), got, want)
		}
	}
}

// EditTree repeats after a *ConflictError, which is of no use if a condition of Require has failed too.
func TestOnlyFailedGuardsMakeAConflictError(t *testing.T) {
	tree := loadedHost(t, nil)
	if err := errors.Join(tree.AddTraits("host", "CUSTOM_B"), tree.AddTraits("child", "CUSTOM_B")); err != nil {
		t.Fatal(err)
	}
	p := tree.buildPlan(commitOptionsOf([]CommitOption{Require(Precondition{ProviderAbsent: new("a")})}), claimMoves{})
	for _, c := range []struct {
		failed []int
		want   string
	}{{[]int{0, 1}, "host child"}, {[]int{1}, "child"}, {[]int{0, 2}, ""}, {[]int{2}, ""}, {[]int{-1}, ""}, {nil, ""}} {
		e := errorf(wire.CodeConflict, "", "conflict")
		for _, i := range c.failed {
			e.Conflicts = append(e.Conflicts, wire.Conflict{Precondition: i})
		}
		var names []string
		conflict, ok := errors.AsType[*ConflictError](p.toConflictError(e))
		if ok {
			for _, provider := range conflict.Conflicts {
				names = append(names, provider.Name)
			}
		}
		if got := strings.Join(names, " "); got != c.want || ok != (c.want != "") {
			t.Errorf("preconditions %v failed: got a ConflictError: %t, about %q, want one only about %q", c.failed, ok, got, c.want)
		}
	}
}

func TestCreateMissingCreatesEveryNewTerm(t *testing.T) {
	tree := loadedHost(t, nil)
	if err := errors.Join(
		tree.AddTraits("child", "CUSTOM_A", "CUSTOM_B", "CUSTOM_C", "HW_CPU_X86_AVX"),
		tree.PutInventory("host", map[string]Inventory{"CUSTOM_X": {Total: 1}, "MEMORY_MB": {Total: 1}}),
		tree.AddResources("child", map[string][]Device{"CUSTOM_Y": {{Identifier: "y"}}}),
	); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, op := range tree.Diff(CreateMissing()).Ops {
		if op.CreateResourceClass != nil {
			got = append(got, op.CreateResourceClass.Name)
		} else if op.CreateTrait != nil {
			got = append(got, op.CreateTrait.Name)
		}
	}
	if want := []string{"CUSTOM_X", "CUSTOM_Y", "CUSTOM_B", "CUSTOM_C"}; !slices.Equal(got, want) {
		t.Errorf("the transaction creates %q, want %q", got, want)
	}
}

func TestDryRunKeepsTheChangesOfATree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := takes(time.Millisecond)
		tree := loadedHost(t, node.connect(t))
		if _, err := tree.Commit(WithDryRun(t.Context())); err != nil || len(node.paths) != 0 {
			t.Errorf("a dry run without changes returned %v after the calls %q, want success without any", err, node.paths)
		}
		if err := tree.Remove("child"); err != nil {
			t.Fatal(err)
		}
		_, _ = tree.Commit(WithDryRun(t.Context())) // the node's response is empty
		if len(node.paths) != 1 || len(tree.Diff().Ops) != 1 {
			t.Errorf("a dry run made the calls %q and left %s, want one call and the removal", node.paths, jsonOf(t, tree.Diff().Ops))
		}
		tree.pending = &pending{}
		_, err := tree.Commit(WithDryRun(t.Context()))
		wantError(t, err, wire.Rejected, wire.CodeInvalid)
	})
}

func TestUnusableTreeIsNotLoadedInPart(t *testing.T) {
	a, b := wire.Provider{UUID: numberedUUID(3), Name: "a"}, wire.Provider{UUID: numberedUUID(4), Name: "b"}
	for name, resp := range map[string]wire.Providers{
		"a further page":      {Providers: []wire.Provider{a}, Next: "3"},
		"one name twice":      {Providers: []wire.Provider{a, {UUID: b.UUID, Name: a.Name}}},
		"one UUID twice":      {Providers: []wire.Provider{a, {UUID: a.UUID, Name: b.Name}}},
		"child before parent": {Providers: []wire.Provider{a, {UUID: numberedUUID(5), Name: "c", Parent: b.UUID}, b}},
		"a name in use":       {Providers: []wire.Provider{a, {UUID: b.UUID, Name: "host"}}},
		"a removed provider":  {Providers: []wire.Provider{a, {UUID: numberedUUID(2), Name: "child"}}},
	} {
		tree := loadedHost(t, nil)
		if err := tree.Remove("child"); err != nil {
			t.Fatal(err)
		}
		if err := tree.addLoaded(resp); err == nil || tree.Exists("a") {
			t.Errorf("%s: got %v, with the first provider loaded: %t, want an error and nothing loaded", name, err, tree.Exists("a"))
		}
	}
}
