package client

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/transport/wire"
)

func withVLANs(ids ...string) []wire.ChosenAllocation {
	return []wire.ChosenAllocation{{
		Provider: "pool", Name: "pool", Resources: map[string]int64{"CUSTOM_VLAN": int64(len(ids))}, IDs: map[string][]string{"CUSTOM_VLAN": ids},
	}}
}

func TestReclaimGetsTheSameIDsOrLosesTheHold(t *testing.T) {
	for _, code := range []Code{"", wire.CodeCapacityExceeded, wire.CodeInventoryNotFound} {
		synctest.Test(t, func(t *testing.T) {
			h := idleHold(clientOf(t, func(_ *http.Request, body string) any {
				if want := `"ids":{"CUSTOM_VLAN":["102","101"]}`; !strings.Contains(body, want) {
					t.Errorf("got the claim %s, want one with %s", body, want)
				}
				if code != "" {
					return errorf(code, "", "no").WireError
				}
				return wire.Result{}
			}), HoldOptions{Fenced: true})
			h.chosen.Allocations = withVLANs("102", "101")
			h.reclaim()
			if wantLost := code != ""; h.done != wantLost {
				t.Errorf("after %q: lost: %t, want %t", code, h.done, wantLost)
			}
		})
	}
}

func TestClaimWithOtherIDsIsNotIntact(t *testing.T) {
	for ids, wantIntact := range map[string]bool{"101 102": true, "102 101 7": true, "101 103": false, "101": false} {
		missing := missingProviders(withVLANs("101", "102"), withVLANs(strings.Fields(ids)...))
		if (len(missing) == 0) != wantIntact {
			t.Errorf("with the ids %s: got the missing providers %q, want intact: %t", ids, missing, wantIntact)
		}
	}
}
