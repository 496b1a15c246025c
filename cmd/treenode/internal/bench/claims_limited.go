package bench

import (
	"context"
	"fmt"
	"net/http"

	"github.com/google/uuid"
)

// limitedClients is the number of concurrent clients.
const limitedClients = 64

// claimsLimited compares native API claims of a project that has a limit with those of a project that
// has none.
var claimsLimited = workload{
	name: "claims-limited", optIn: true, setup: addFlatHosts,
	description: "PUT /v1/consumers for new consumers, spread over the hosts: in a project without a limit, and in one whose limit is never reached",
	rows: func(w *fixture, _ Options) []row {
		of := func(name, project string) row {
			return row{name: fmt.Sprintf("%s@%d", name, limitedClients), clients: limitedClients, unit: "claims", do: func(c *caller) (int, error) {
				p := w.providers[c.random.IntN(len(w.providers))]
				c.bodyBuf = fmt.Appendf(c.bodyBuf[:0], `{"project":%q,"allocations":[{"provider":%q,"resources":{%q:1}}]}`, project, p.uuid, w.class("VCPU"))
				_, err := c.expect(http.StatusOK, request{http.MethodPut, "/v1/consumers/" + uuid.NewString(), c.bodyBuf})
				return 1, err
			}}
		}
		limited := of("claims-limited", w.name("limited"))
		limited.prepare = func(ctx context.Context) error {
			return w.setLimit(ctx, http.MethodPut, w.name("limited"), []byte(`{"limit":1000000000000}`))
		}
		limited.after = func() error { return w.setLimit(context.Background(), http.MethodDelete, w.name("limited"), nil) }
		return []row{of("claims-unlimited", w.name("unlimited")), limited}
	},
}

// setLimit sets or deletes a project's limit. The limit must be deleted before cleanup, which cannot
// remove a class that has one.
func (w *fixture) setLimit(ctx context.Context, method, project string, body []byte) error {
	c := w.target.connect(ctx, 0, builderTimeout)
	defer c.close()
	_, err := c.expect(http.StatusOK, request{method, "/v1/limits/" + project + "/" + w.class("VCPU"), body})
	return err
}
