package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/google/uuid"
)

const (
	// fewCount is the number of consumers in the small project, and of hosts with the rare trait.
	fewCount = 10
	// consumersPerHost is the number of background consumers on each host.
	consumersPerHost = 100
)

// few queries a small subset of a growing data set. The responses are the same at every size.
var few = workload{
	name: "few", optIn: true,
	description: fmt.Sprintf("GET /usages of a project with %d consumers, and GET /resource_providers with a trait that %d hosts have, as the number of other consumers grows (%d per host)",
		fewCount, fewCount, consumersPerHost),
	rows: func(w *fixture, o Options) []row {
		claimed := 0 // background consumers created so far
		var all []row
		for _, size := range o.Sizes {
			grow := func(ctx context.Context) error {
				err := w.addConsumers(ctx, claimed, size)
				claimed = size
				return err
			}
			all = append(all,
				row{name: fmt.Sprintf("few-usages-%d@1", size), clients: 1, unit: "reads", prepare: grow, do: w.fewUsages},
				row{name: fmt.Sprintf("few-providers-%d@1", size), clients: 1, unit: "lists", prepare: func(ctx context.Context) error {
					if claimed == size {
						return nil
					}
					return grow(ctx) // the previous row, which grows the data, was not run
				}, do: w.fewProviders})
		}
		return all
	},
}

// smallProject returns the name of the project that has fewCount consumers.
func (w *fixture) smallProject() string { return w.name("few") }

// addConsumers adds the background consumers numbered [from, to), and hosts as needed. The first call
// also creates the small project's consumers.
func (w *fixture) addConsumers(ctx context.Context, from, to int) error {
	first := len(w.providers)
	for i := first; i < max(fewCount, to/consumersPerHost); i++ {
		p := w.addRoot(fmt.Sprintf("host-%d", i), map[string]int{"VCPU": hugeTotal, "MEMORY": hugeTotal, "DISK": hugeTotal})
		if i < fewCount {
			p.traits = []string{w.trait("FEW")}
		}
	}
	if err := w.build(ctx, first); err != nil {
		return err
	}
	if first == 0 {
		for _, p := range w.providers[:fewCount] {
			if err := w.claimFew(ctx, p); err != nil {
				return err
			}
		}
	}
	return w.forEach(ctx, "making consumers, batch", (to-from+postConsumers-1)/postConsumers, func(c *connection, i int) error {
		b := []byte{'{'}
		begin := from + i*postConsumers
		for n := begin; n < min(begin+postConsumers, to); n++ {
			if n > begin {
				b = append(b, ',')
			}
			b = append(append(append(b, '"'), uuid.NewString()...), `":`...)
			b = w.appendClaim(b, w.providers[n%len(w.providers)])
		}
		_, err := c.expect(http.StatusNoContent, request{http.MethodPost, "/allocations", append(b, '}')})
		return err
	})
}

// claimFew allocates from p for a new consumer of the small project.
func (w *fixture) claimFew(ctx context.Context, p *provider) error {
	c := w.target.connect(ctx, 0, builderTimeout)
	defer c.close()
	body := claimBody(jsonObject{p.uuid: jsonObject{"resources": jsonObject{w.class("VCPU"): 1}}}, nil)
	body["project_id"] = w.smallProject()
	return c.send2xx(http.MethodPut, "/allocations/"+uuid.NewString(), body)
}

func (w *fixture) fewUsages(c *caller) (int, error) {
	a, err := c.expect(http.StatusOK, request{http.MethodGet, "/usages?project_id=" + w.smallProject(), nil})
	if err != nil {
		return 0, err
	}
	var found struct {
		Usages map[string]map[string]int `json:"usages"` // by type
	}
	if err := json.Unmarshal(a.body, &found); err != nil {
		return 0, fmt.Errorf("usages: %w", err)
	}
	if got := found.Usages["INSTANCE"][w.class("VCPU")]; got != fewCount {
		return 0, fmt.Errorf("the server returned a VCPU usage of %d, but the benchmark expects %d", got, fewCount)
	}
	return 1, nil
}

func (w *fixture) fewProviders(c *caller) (int, error) {
	a, err := c.expect(http.StatusOK, request{http.MethodGet, "/resource_providers?required=" + w.trait("FEW"), nil})
	if err != nil {
		return 0, err
	}
	var found struct {
		Providers []json.RawMessage `json:"resource_providers"`
	}
	if err := json.Unmarshal(a.body, &found); err != nil {
		return 0, fmt.Errorf("providers: %w", err)
	}
	if len(found.Providers) != fewCount {
		return 0, fmt.Errorf("the server returned %d providers, but the benchmark expects %d", len(found.Providers), fewCount)
	}
	return 1, nil
}
