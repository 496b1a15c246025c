package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/treenode/treenode/transport/wire"
)

const (
	bestLimit  = 100
	fitFlavors = 50
)

// questions measures the native API's interactive queries: candidates, explain and fit.
var questions = workload{
	name: "questions", optIn: true,
	description: fmt.Sprintf("the native API's POST /v1/candidates for the best %d hosts, /v1/explain where nothing fits, and /v1/fit of %d flavors; "+
		"then searches for the first and the best %[1]d machines with 2 free GPUs, among machines with 8 GPUs in 2 NUMA nodes", bestLimit, fitFlavors),
	setup: func(w *fixture, o Options) {
		for i := range o.Hosts {
			w.addRoot(fmt.Sprintf("host-%d", i), map[string]int{"VCPU": 64 + i%7*16, "MEMORY": 1 << 18, "DISK": 2000 + i%5*500})
		}
	},
	rows: func(w *fixture, o Options) []row {
		newQuery := func(vcpus, memory int64) wire.Question {
			return wire.Question{Groups: []wire.Group{{Resources: map[string]int64{
				w.class("VCPU"): vcpus, w.class("MEMORY"): memory, w.class("DISK"): 20,
			}}}}
		}
		question := func(name, path string, body func() any, check func([]byte) error) row {
			return row{name: name, clients: 1, unit: "questions", do: func(c *caller) (int, error) {
				text, err := json.Marshal(body())
				if err != nil {
					return 0, err
				}
				a, err := c.expect(http.StatusOK, request{http.MethodPost, path, text})
				if err != nil {
					return 0, err
				}
				return 1, check(a.body)
			}}
		}
		best := func() any {
			q := newQuery(2, 2048)
			q.Prefer, q.Limit = "pack", bestLimit
			return q
		}
		fit := func() any {
			var f wire.Fit
			for i := range int64(fitFlavors) {
				f.Questions = append(f.Questions, newQuery(1+i, 1024*(1+i)))
			}
			return f
		}
		gpus := func(prefer string) func() any {
			return func() any {
				wanted := map[string]int64{w.class("CORE"): 8, w.class("GPU"): 2}
				return wire.Question{Groups: []wire.Group{{Resources: wanted}}, InOne: "machine", Prefer: prefer, Limit: bestLimit}
			}
		}
		found := func(body []byte) error {
			var resp wire.Candidates
			if err := json.Unmarshal(body, &resp); err != nil || len(resp.Candidates) != min(bestLimit, o.Hosts) || len(resp.Candidates[0].Allocations) != 3 {
				return fmt.Errorf("gpus: unexpected response with %d candidates: %.200s", len(resp.Candidates), body)
			}
			return nil
		}
		machines := question("gpus@1", "/v1/candidates", gpus(""), found)
		machines.prepare = func(ctx context.Context) error { return w.addMachines(ctx, o.Hosts) }
		bestMachines := question("gpus-best@1", "/v1/candidates", gpus("pack"), found)
		bestMachines.prepare = machines.prepare
		return []row{
			question("best@1", "/v1/candidates", best, func(body []byte) error {
				var resp wire.Candidates
				if err := json.Unmarshal(body, &resp); err != nil || len(resp.Candidates) != min(bestLimit, o.Hosts) {
					return fmt.Errorf("best: unexpected response with %d candidates: %.200s", len(resp.Candidates), body)
				}
				return nil
			}),
			question("why@1", "/v1/explain", func() any { return newQuery(2, 1<<19) }, func(body []byte) error {
				var resp wire.Explanation
				if err := json.Unmarshal(body, &resp); err != nil || resp.Found != 0 || resp.Trees < int64(o.Hosts) {
					return fmt.Errorf("why: unexpected response, in which %d of %d trees fit: %.200s", resp.Found, resp.Trees, body)
				}
				return nil
			}),
			question("fit@1", "/v1/fit", fit, func(body []byte) error {
				var resp wire.Fittings
				if err := json.Unmarshal(body, &resp); err != nil || len(resp.Fittings) != fitFlavors || resp.Fittings[0].Times == 0 {
					return fmt.Errorf("fit: unexpected response with %d results: %.200s", len(resp.Fittings), body)
				}
				return nil
			}),
			machines, bestMachines,
		}
	},
}

// addMachines adds GPU machines as "treenode agent" publishes them, unless they already exist.
func (w *fixture) addMachines(ctx context.Context, n int) error {
	if len(w.providers) > n {
		return nil
	}
	first := len(w.providers)
	for i := range n {
		host := w.addRoot(fmt.Sprintf("machine-%d", i), nil)
		host.traits = []string{"COMPUTE_NODE"}
		for j := range 2 {
			node := w.addChild(host, fmt.Sprintf("machine-%d-numa-%d", i, j), map[string]int{"CORE": 32, "RAM": 1 << 18})
			node.traits = []string{"HW_NUMA_ROOT"}
			for k := range 4 {
				w.addChild(node, fmt.Sprintf("machine-%d-gpu-%d", i, 4*j+k), map[string]int{"GPU": 1})
			}
		}
	}
	return w.build(ctx, first)
}
