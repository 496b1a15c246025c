package audit

import (
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// One transaction makes and names so many claims that its line lists only some of the names. Another releases them.
func TestHistoryHasEveryIDOfALargeChange(t *testing.T) {
	const claims = 400
	ranges := idset.Ranges(idset.ListOf([]idset.ID{{}, {Lo: claims - 1}}))
	pool := []tree.Op{
		tree.CreateProvider{UUID: tree.UUID{3}, Name: "pool"},
		tree.SetInventories{Provider: tree.ByName("pool"), Inventories: []tree.InventoryOf{
			{Class: "IPV4_ADDRESS", Total: claims, MinUnit: 1, MaxUnit: claims, StepSize: 1, Ratio: tree.One, IDs: ranges},
		}},
	}
	var claim tree.Claim
	var names []tree.Op
	var release tree.Release
	for i := range claims {
		id := tree.UUID{7, byte(i >> 8), byte(i)}
		claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{Consumer: id, Project: "web", User: "ann", Allocations: []tree.AllocationOf{
			{Provider: tree.ByName("pool"), Class: "IPV4_ADDRESS", Amount: 1},
		}})
		names = append(names, tree.SetName{Of: tree.OfConsumer, UUID: id, Name: fmt.Sprint("vm-", i)})
		release.Consumers = append(release.Consumers, id)
	}
	dir := t.TempDir()
	writeAuditAtLevel(t, dir, fsm.EncodeLevel(1e15, fsm.Level, [16]byte{1}), [][]tree.Op{pool, append([]tree.Op{claim}, names...), {release}})

	for _, c := range []struct {
		q    HistoryQuery
		want int // of each kind of value, in each of the two records
	}{
		{HistoryQuery{Names: []string{"pool"}}, claims},
		{HistoryQuery{Project: "web"}, claims},
		{HistoryQuery{Names: []string{release.Consumers[claims-1].String()}}, 1},
		{HistoryQuery{Names: []string{fmt.Sprint("vm-", claims-1)}, Gone: true}, 1},
	} {
		for _, indexed := range []bool{false, true} {
			if dropIndexes(t, dir); indexed {
				buildFullIndexes(t, dir)
			}
			c.q.Limit = 3 // the gap comes first
			page, err := History(t.Context(), dir, c.q)
			if err != nil || len(page.Records) != 3 {
				t.Fatalf("%+v: got %d records and the error %v, want 3", c.q, len(page.Records), err)
			}
			for i, did := range []string{released, claimed} {
				r, counts := page.Records[1+i], map[string]int{}
				for _, v := range r.Changes {
					counts[v.Kind+v.Field]++
				}
				got := fmt.Sprint(r.Did, counts["id"], counts["allocation"], counts["consumername"], counts["consumeruser"])
				if want := fmt.Sprint([]string{did}, c.want, c.want, c.want, c.want); got != want {
					t.Errorf("%+v, indexed %t: got the action, ids, allocations, names and users %s, want %s", c.q, indexed, got, want)
				}
				if c.want == claims && r.MoreChanges != 0 {
					t.Errorf("%+v: got %d omitted changes, want none", c.q, r.MoreChanges)
				}
			}
		}
	}

	// Neither a large change of providers nor one of other ids can concern an id.
	dir = t.TempDir()
	writeAuditAtLevel(t, dir, fsm.EncodeLevel(1e15, fsm.Level, [16]byte{1}), [][]tree.Op{{hosts(400, "host")}, pool, {claim}, {release}})
	for id, want := range map[string]int{"399": 2, "400": 0} {
		page, err := History(t.Context(), dir, HistoryQuery{ID: id, Limit: 10})
		changes := slices.DeleteFunc(page.Records, func(r Record) bool { return r.Kind != Change })
		if err != nil || len(changes) != want {
			t.Errorf("id %s: got %d changes and the error %v, want %d", id, len(changes), err, want)
		}
	}
}
