package applycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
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
