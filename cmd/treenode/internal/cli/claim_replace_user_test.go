package cli

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

// The order in which a user must send a claim and its end depends on whether the claim exists.
func TestUserReplacesAClaimWithItsEnd(t *testing.T) {
	u := newUserStore(t)
	admin := directClient(t, u.Store)
	if _, err := admin.Populate(t.Context(), wire.PopulateProvider{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TREENODE_TOKEN", u.add("ann"))
	for _, want := range []struct {
		allocation string
		amount     int64
		length     time.Duration
	}{{"host:VCPU=1", 1, time.Hour}, {"host:VCPU=2", 2, 3 * time.Hour}} {
		u.do(cmdutil.ExitOK, "claim", "replace", uuidB, want.allocation, "--for", want.length.String(), "--endpoint", u.URL)
		got, err := admin.Consumer(t.Context(), uuidB)
		if err != nil {
			t.Fatal(err)
		}
		if amount := got.Allocations[0].Resources["VCPU"]; got.User != "ann" || amount != want.amount {
			t.Errorf("got VCPU=%d for user %q, want VCPU=%d for ann", amount, got.User, want.amount)
		}
		if length := got.Until.Sub(got.UpdatedAt).Round(time.Hour); length != want.length {
			t.Errorf("got an end in %v, want one in %v", length, want.length)
		}
	}
}
