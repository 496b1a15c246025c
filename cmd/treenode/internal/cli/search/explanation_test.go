package search

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestRemovalHasNoDoubleNegative(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]wire.Condition{
		"without trait CUSTOM_IOS":              {Kind: "traits", Detail: "CUSTOM_IOS"},
		"allowing trait CUSTOM_DIRTY for bench": {Kind: "forbidden_traits", Detail: "CUSTOM_DIRTY", Group: "bench"},
		"allowing aggregate east":               {Kind: "forbidden_aggregates", Detail: "east"},
		"allowing trait CUSTOM_OLD on the root": {Kind: "root_traits", Detail: "!CUSTOM_OLD"},
		"without root's trait CUSTOM_NEW":       {Kind: "root_traits", Detail: "CUSTOM_NEW"},
		"allowing MIG instances":                {Kind: "gpu_not_mig"},
	} {
		if got := removalText(c); got != want {
			t.Errorf("removalText(%+v) = %q, want %q", c, got, want)
		}
	}
}
