package bench

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/treenode/treenode/transport/wire"
)

// claimsFound claims the same amounts as the claims workload, but lets the server choose the providers.
var claimsFound = workload{
	name: "claims-found", description: "the native API's POST /v1/claims of a new consumer and three classes, wherever there is room",
	setup: addFlatHosts, sharedFixture: true, optIn: true,
	rows: func(w *fixture, _ Options) []row {
		var all []row
		for _, prefer := range []string{"", "pack"} {
			for _, n := range []int{1, 64} {
				name := "claims-found"
				if prefer != "" {
					name += "-" + prefer
				}
				all = append(all, row{name: rowName(name, n), clients: n, unit: "claims", do: func(c *caller) (int, error) {
					return 1, w.findClaim(c, prefer)
				}})
			}
		}
		return all
	},
}

func (w *fixture) findClaim(c *caller, prefer string) error {
	body, err := json.Marshal(wire.ClaimRequest{Find: &wire.FindClaim{
		Question: wire.Question{Prefer: prefer, Groups: []wire.Group{{Resources: map[string]int64{
			w.class("VCPU"): 1, w.class("MEMORY"): 1, w.class("DISK"): 1,
		}}}},
		Project: "bench-project", User: "bench-user",
	}})
	if err != nil {
		return err
	}
	a, err := c.expect(http.StatusOK, request{http.MethodPost, "/v1/claims", body})
	if err != nil {
		return err
	}
	var resp struct {
		Chosen []wire.Chosen `json:"chosen"`
	}
	if err := json.Unmarshal(a.body, &resp); err != nil || len(resp.Chosen) != 1 || len(resp.Chosen[0].Allocations) != 1 {
		return fmt.Errorf("claims-found: the benchmark expects one claim on one provider, but the server returned: %.200s", a.body)
	}
	return nil
}
