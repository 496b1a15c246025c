package convert

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/transport/wire"
)

// Every parameter of a Placement query is kept, and so is every field that a query can't express.
func TestPlacementQueryLosesNothing(t *testing.T) {
	a, b, c, d := claimID(1), claimID(2), claimID(3), claimID(4)
	given := wire.Question{
		Query: strings.Join([]string{
			"resources=VCPU:2,PGPU:1", "required=CUSTOM_A,CUSTOM_B,!CUSTOM_C,!CUSTOM_D", "required=in:CUSTOM_E,CUSTOM_F", "required=in:CUSTOM_G,CUSTOM_H",
			"member_of=!" + a, "member_of=!in:" + b + "," + c, "member_of=!" + d,
			"resources_disk=DISK_GB:9", "in_tree_disk=" + a,
			"member_of_disk=" + a, "member_of_disk=" + b, "member_of_disk=in:" + a + "," + c, "member_of_disk=in:" + b + "," + d,
			"resources_net=IPV4_ADDRESS:1", "same_subtree=_disk,_net", "group_policy=isolate", "root_required=CUSTOM_A,CUSTOM_B,!CUSTOM_C", "limit=7",
		}, "&"),
		GPUs: &wire.GPUs{Model: "a100"}, Below: "rack", InOne: "machine", Prefer: "pack", Avoid: []string{"box", "other"}, Project: "web", After: &wire.Txn{},
	}
	want := given
	want.Groups = []wire.Group{
		{
			Resources: map[string]int64{"VCPU": 2, "PGPU": 1}, Traits: []string{"CUSTOM_A", "CUSTOM_B"}, Forbidden: []string{"CUSTOM_C", "CUSTOM_D"},
			AnyTraits: [][]string{{"CUSTOM_E", "CUSTOM_F"}, {"CUSTOM_G", "CUSTOM_H"}}, NotAggregates: []string{a, b, c, d},
		},
		{Name: "_disk", Resources: map[string]int64{"DISK_GB": 9}, InTree: a, Aggregates: []string{a, b}, AnyAggregates: [][]string{{a, c}, {b, d}}},
		{Name: "_net", Resources: map[string]int64{"IPV4_ADDRESS": 1}},
	}
	want.SameSubtree, want.Isolate = [][]string{{"_disk", "_net"}}, true
	want.RootTraits, want.RootForbidden = []string{"CUSTOM_A", "CUSTOM_B"}, []string{"CUSTOM_C"}
	for limit, wantLimit := range map[int64]int64{0: 7, 3: 3} {
		given.Limit, want.Limit = limit, wantLimit
		got, err := ExpandQuestion(given)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the expanded question differs (-want +got):\n%s", diff)
		}
	}
}
