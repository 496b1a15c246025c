package search

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// Disks, and pools that are shared with a computer, don't add up, so Lack.Most is not their total.
func TestShortfallIsATotalOnlyIfAllAddsUp(t *testing.T) {
	for class, want := range map[string]string{
		"VCPU":        "only VCPU=1 in total",
		"CUSTOM_VLAN": "only CUSTOM_VLAN=1 for one claim",
		"DISK_GB":     "only DISK_GB=1 for one claim",
	} {
		if got := permanentShortfallText(wire.Lack{Most: 1}, wire.Condition{Kind: "capacity", Detail: class, Amount: 2}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
