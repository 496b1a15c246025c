package applycmd

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

func TestRangesMoveBetweenPoolsOfSeveralSteps(t *testing.T) {
	limitSteps(t, size{10, anyBytes})
	// subnets returns 30 pools. The first and the last have the given networks.
	subnets := func(first, last, reserved int) string {
		file := "providers:\n"
		for i := range 30 {
			network, isEnd := map[int]int{0: first, 29: last}[i]
			if !isEnd {
				network = i
			}
			file += fmt.Sprintf("- {name: p%d, inventories: {IPV4_ADDRESS: {ids: 10.0.%d.0/24, reserved: %d}}}\n", i, network, reserved)
		}
		return file
	}
	store := clienttest.New(t)
	mustApply(t, store.URL, subnets(0, 29, 0))
	swapped := subnets(29, 0, 1)
	mustApply(t, store.URL, swapped)
	if out, err := execute(t, NewDiff(), store.URL, swapped, "-f", "-", "--exit-code"); err != nil {
		t.Errorf("after the swap: got the differences %s, %v; want none", out, err)
	}

	before := currentFarm(t, store.URL)
	_, err := execute(t, NewApply(), store.URL, subnets(99, 99, 2), "-f", "-")
	if err == nil || !strings.Contains(err.Error(), "would both list 10.0.99.2") {
		t.Errorf("two new ranges that overlap: got %v, want a refusal", err)
	}
	if after := currentFarm(t, store.URL); after != before {
		t.Errorf("the refused file has changed the farm to\n%s", after)
	}
}

func TestHeldNumbersMoveBetweenPoolsOfSeveralSteps(t *testing.T) {
	limitSteps(t, size{10, anyBytes})
	// pools returns 30 pools of a lab. The first and the last have the given numbers, and all others the same ones.
	pools := func(first, last string, reserved int) string {
		file := "providers:\n- name: lab\n  children:\n"
		for i := range 30 {
			ids := cmp.Or(map[int]string{0: first, 29: last}[i], "100-199")
			file += fmt.Sprintf("  - {name: p%d, inventories: {CUSTOM_VLAN: {ids: %s, reserved: %d}}}\n", i, ids, reserved)
		}
		return file
	}
	store := clienttest.New(t)
	mustApply(t, store.URL, pools("100-199", "200-299", 0))
	c, err := client.New([]string{store.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const consumer = "c0000000-0000-4000-8000-000000000001"
	vlan := client.Allocation{Provider: "p0", Resources: map[string]int64{"CUSTOM_VLAN": 1}, IDs: map[string][]string{"CUSTOM_VLAN": {"160"}}}
	if _, err := c.Claim(t.Context(), client.ConsumerClaim{UUID: consumer, Allocations: []client.Allocation{vlan}}); err != nil {
		t.Fatal(err)
	}
	mustApply(t, store.URL, pools("100-149", "150-299", 1))
	if heir, err := c.Provider(t.Context(), "p29"); err != nil || heir.Inventories["CUSTOM_VLAN"].Used != 1 {
		t.Errorf("got the last pool %+v, %v; want it to have the claim", heir.Inventories, err)
	}
}

func TestManyOverlappingPoolsAreRefusedForTheOverlap(t *testing.T) {
	limitSteps(t, size{10, anyBytes})
	file := "providers:\n"
	for i := range 300 {
		file += fmt.Sprintf("- {name: p%d, aggregates: [a%[1]d], inventories: {IPV4_ADDRESS: {ids: 10.0.0.0/24}}}\n", i)
	}
	_, err := execute(t, NewApply(), clienttest.New(t).URL, file, "-f", "-")
	if want := `providers "p0" and "p1" would both list 10.0.0.2`; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestSplitNamesItsClaims(t *testing.T) {
	store := clienttest.New(t)
	mustApply(t, store.URL, "providers:\n- {name: low, inventories: {IPV4_ADDRESS: {ids: 10.0.0.0/24}}}\n")
	const id = "0a9d2d9c-5b0e-4f6e-9d5e-7f1b3c2a4e10"
	address := wire.Allocation{Provider: "low", Resources: map[string]int64{"IPV4_ADDRESS": 1}, IDs: map[string][]string{"IPV4_ADDRESS": {"10.0.0.200"}}}
	_, err := connect(t, store.URL).Txn(t.Context(), wire.Txn{Ops: []wire.Op{
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: id, Allocations: []wire.Allocation{address}}}}},
		{NameConsumer: &wire.NameConsumer{Consumer: id, Name: "db"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	const split = "providers:\n- {name: low, inventories: {IPV4_ADDRESS: {ids: 10.0.0.0/25}}}\n- {name: high, inventories: {IPV4_ADDRESS: {ids: 10.0.0.128/25}}}\n"
	const want = "+ high IPV4_ADDRESS id 10.0.0.200 for db\n"
	for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
		if out, err := execute(t, NewApply(), store.URL, split, "-f", "-", dryRun); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: got %q, %v; want the line %q", dryRun, out, err, want)
		}
	}
}
