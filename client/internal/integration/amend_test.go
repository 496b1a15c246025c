package integration

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

// The test store applies an amendment once, whatever happens to its request or response.
func TestAmendAppliesOnce(t *testing.T) {
	store, ctx := clienttest.New(t), t.Context()
	c := checked[*client.Client](t)(client.New([]string{store.URL}))
	defer c.Close()
	pool := client.PopulateProvider{Name: "pool", Inventories: map[string]client.Inventory{vlanClass: {IDs: "100-109"}, "VCPU": {Total: 4}}}
	checked[client.Result](t)(c.CreateResourceClass(ctx, vlanClass))
	checked[client.Result](t)(c.Populate(ctx, pool))
	claimVLANs(t, c, 1)
	oneVLAN := map[string]int64{vlanClass: 1}
	for _, step := range []struct {
		fault     clienttest.Fault
		amendment client.Amendment
		want      []string
	}{
		{clienttest.LostAnswer, client.Amendment{Find: &client.Question{Groups: []client.Group{{Resources: oneVLAN}}}}, []string{"100", "101"}},
		{clienttest.LostAnswer, client.Amendment{Add: []client.Allocation{{Provider: "pool", Resources: oneVLAN}}}, []string{"100", "101", "102"}},
		{clienttest.LostAnswer, client.Amendment{Drop: []client.Drop{{ID: "101"}}}, []string{"100", "102"}},
		{
			clienttest.LostRequest,
			client.Amendment{Find: &client.Question{Groups: []client.Group{{Resources: oneVLAN, IDs: map[string][]string{vlanClass: {"107"}}}}}},
			[]string{"100", "102", "107"},
		},
	} {
		store.Next(step.fault)
		step.amendment.Consumer = vlanConsumer
		claim := checked[client.Result](t)(c.Amend(ctx, step.amendment)).Chosen[0].Allocations[0]
		if !slices.Equal(claim.IDs[vlanClass], step.want) || claim.Resources["VCPU"] != 1 {
			t.Errorf("got %+v, want one CPU and the ids %v", claim, step.want)
		}
	}

	tooMuch := client.Amendment{Consumer: vlanConsumer, Find: &client.Question{Groups: []client.Group{{Resources: map[string]int64{"VCPU": 4}}}}}
	if _, err := c.Amend(ctx, tooMuch); !errors.Is(err, client.ErrNothingFits) {
		t.Errorf("adding more than is free: got %v, want ErrNothingFits", err)
	}
	checked[client.Result](t)(c.Release(ctx, vlanConsumer))
	if _, err := c.Amend(ctx, tooMuch); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("adding to a released claim: got %v, want ErrNotFound", err)
	}
}

func TestFreeIDsReadsAllPages(t *testing.T) {
	c := vlanPool(t, client.Inventory{IDs: "0-2999"})
	var even []string
	var want []client.IDRange
	for id := 2; id <= 2000; id += 2 {
		even = append(even, fmt.Sprint(id))
		want = append(want, client.IDRange{ResourceClass: vlanClass, First: fmt.Sprint(id - 1), Last: fmt.Sprint(id - 1)})
	}
	want[0].First = "0"
	want = append(want, client.IDRange{ResourceClass: vlanClass, First: "2001", Last: "2999"})
	claimVLANs(t, c, int64(len(even)), even...)
	var got []client.IDRange
	for r, err := range c.FreeIDs(t.Context(), "pool") {
		got = append(got, checked[client.IDRange](t)(r, err))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the free ranges %v, want %v", got, want)
	}
	for id, want := range map[string]int{"2": 1, "2999": 1, "3000": 0} {
		page := checked[client.Providers](t)(c.ProvidersPage(t.Context(), client.ProviderFilter{ID: id}, 0, ""))
		if got := len(page.Providers); got != want {
			t.Errorf("got %d providers that list %s, want %d", got, id, want)
		}
	}
}
