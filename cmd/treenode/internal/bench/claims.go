package bench

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/google/uuid"
)

// hugeTotal is an inventory total that no run can exhaust.
const hugeTotal = 1 << 30

// postConsumers is how many consumers claims-post claims for in one request.
const postConsumers = 100

// addFlatHosts adds o.Hosts hosts without children that never fill up.
func addFlatHosts(w *fixture, o Options) {
	for i := range o.Hosts {
		w.addRoot(fmt.Sprintf("host-%d", i), map[string]int{"VCPU": hugeTotal, "MEMORY": hugeTotal, "DISK": hugeTotal})
	}
}

var claims = workload{
	name: "claims", description: "PUT /allocations of a new consumer and three classes, spread over the hosts", setup: addFlatHosts, sharedFixture: true,
	rows: func(w *fixture, o Options) []row {
		var all []row
		for _, n := range o.Clients {
			all = append(all, row{name: rowName("claims", n), clients: n, unit: "claims", do: func(c *caller) (int, error) {
				return 1, w.claim(c, w.providers[c.random.IntN(len(w.providers))])
			}})
		}
		return all
	},
}

// appendClaim appends the same JSON as claimBody for a new consumer on p. It is faster than
// encoding/json; docs/internals/performance.md has the gain.
func (w *fixture) appendClaim(b []byte, p *provider) []byte {
	b = append(append(b, `{"allocations":{"`...), p.uuid...)
	before := `":{"resources":{"`
	for _, name := range [...]string{"DISK", "MEMORY", "VCPU"} {
		b = append(append(append(b, before...), classPrefix...), w.upperID...)
		b = append(append(b, '_'), name...)
		before = `":1,"`
	}
	return append(b, `":1}}},"consumer_generation":null,"consumer_type":"INSTANCE","project_id":"bench-project","user_id":"bench-user"}`...)
}

// claim allocates from p for a new consumer.
func (w *fixture) claim(c *caller, p *provider) error {
	c.bodyBuf = w.appendClaim(c.bodyBuf[:0], p)
	_, err := c.expect(http.StatusNoContent, request{http.MethodPut, "/allocations/" + uuid.NewString(), c.bodyBuf})
	return err
}

func (w *fixture) claimAll(c *caller, allocations jsonObject) error {
	b, err := json.Marshal(claimBody(allocations, nil))
	if err != nil {
		return err
	}
	_, err = c.expect(http.StatusNoContent, request{http.MethodPut, "/allocations/" + uuid.NewString(), b})
	return err
}

var claimsPost = workload{
	name: "claims-post", description: fmt.Sprintf("POST /allocations of %d new consumers, spread over the hosts", postConsumers), setup: addFlatHosts, sharedFixture: true,
	rows: func(w *fixture, _ Options) []row {
		var all []row
		for _, n := range []int{1, 10} {
			all = append(all, row{name: rowName("claims-post", n), clients: n, unit: "consumers", do: func(c *caller) (int, error) {
				b := append(c.bodyBuf[:0], '{')
				for i := range postConsumers {
					if i > 0 {
						b = append(b, ',')
					}
					b = append(append(append(b, '"'), uuid.NewString()...), `":`...)
					b = w.appendClaim(b, w.providers[c.random.IntN(len(w.providers))])
				}
				c.bodyBuf = append(b, '}')
				_, err := c.expect(http.StatusNoContent, request{http.MethodPost, "/allocations", c.bodyBuf})
				return postConsumers, err
			}})
		}
		return all
	},
}

var claimsOne = workload{
	name: "claims-one", description: "PUT /allocations of a new consumer and three classes, all on one provider",
	setup: func(w *fixture, o Options) { o.Hosts = 1; addFlatHosts(w, o) },
	rows: func(w *fixture, _ Options) []row {
		var all []row
		for _, n := range []int{10, 64} {
			all = append(all, row{name: rowName("claims-one", n), clients: n, unit: "claims", do: func(c *caller) (int, error) {
				return 1, w.claim(c, w.providers[0])
			}})
		}
		return all
	},
}

var reads = workload{
	name: "reads", description: "GET /resource_providers/{uuid}/inventories of hosts at random, linearizable", setup: addFlatHosts, sharedFixture: true,
	rows: func(w *fixture, _ Options) []row {
		var all []row
		for _, n := range []int{1, 256} {
			all = append(all, row{name: rowName("reads", n), clients: n, unit: "reads", do: func(c *caller) (int, error) {
				p := w.providers[c.random.IntN(len(w.providers))]
				a, err := c.expect(http.StatusOK, request{http.MethodGet, "/resource_providers/" + p.uuid + "/inventories", nil})
				if err != nil {
					return 0, err
				}
				c.bytes += int64(len(a.body))
				return 1, w.checkInventories(a.body, p)
			}})
		}
		return all
	},
}

func (w *fixture) checkInventories(body []byte, p *provider) error {
	var found struct {
		Inventories map[string]struct {
			Total int `json:"total"`
		} `json:"inventories"`
	}
	if err := json.Unmarshal(body, &found); err != nil {
		return fmt.Errorf("inventories: %w", err)
	}
	if len(found.Inventories) != len(p.totals) {
		return fmt.Errorf("the server returned inventories of %d classes, but the benchmark expects %d", len(found.Inventories), len(p.totals))
	}
	for class, total := range p.totals {
		if got := found.Inventories[w.class(class)].Total; got != total {
			return fmt.Errorf("the server returned an inventory with a total of %d, but the benchmark expects %d", got, total)
		}
	}
	return nil
}
