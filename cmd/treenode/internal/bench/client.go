package bench

import (
	"fmt"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

// clientClaims and clientReads repeat the claims and reads workloads through package client, with all
// goroutines sharing one Client.
var clientClaims = workload{
	name: "client-claims", description: "the claims workload, run by goroutines that share one Go client", setup: addFlatHosts, sharedFixture: true, usesGoClient: true,
	rows: func(w *fixture, o Options) []row {
		resources := map[string]int64{w.class("DISK"): 1, w.class("MEMORY"): 1, w.class("VCPU"): 1}
		var all []row
		for _, n := range o.Clients {
			all = append(all, row{name: rowName("client-claims", n), clients: n, unit: "claims", do: func(c *caller) (int, error) {
				_, err := w.target.Client.PutConsumer(c.ctx, uuid.NewString(), wire.PutConsumer{
					Project: "bench-project", User: "bench-user", Type: "INSTANCE",
					Allocations: []wire.Allocation{{Provider: w.providers[c.random.IntN(len(w.providers))].uuid, Resources: resources}},
					Generation:  wire.Null[uint64](),
				})
				return 1, err
			}})
		}
		return all
	},
}

var clientReads = workload{
	name: "client-reads", description: "linearizable reads of random hosts' inventories, by goroutines that share one Go client", setup: addFlatHosts, sharedFixture: true, usesGoClient: true,
	rows: func(w *fixture, _ Options) []row {
		var all []row
		for _, n := range []int{1, 16, 64, 256, 1000} {
			all = append(all, row{name: rowName("client-reads", n), clients: n, unit: "reads", do: func(c *caller) (int, error) {
				p := w.providers[c.random.IntN(len(w.providers))]
				found, err := w.target.Client.ProviderInventories(c.ctx, p.uuid)
				if err != nil {
					return 0, err
				}
				if len(found.Inventories) != len(p.totals) {
					return 0, fmt.Errorf("the server returned inventories of %d classes, but the benchmark expects %d", len(found.Inventories), len(p.totals))
				}
				for class, total := range p.totals {
					if got := found.Inventories[w.class(class)].Total; got != int64(total) {
						return 0, fmt.Errorf("the server returned an inventory with a total of %d, but the benchmark expects %d", got, total)
					}
				}
				return 1, nil
			}})
		}
		return all
	},
}
