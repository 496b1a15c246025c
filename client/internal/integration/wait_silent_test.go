package integration

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// A new leader keeps the places in the queue for six seconds. A new claim has no reason to wait that long.
func TestWaitingClaimLeavesSilentNode(t *testing.T) {
	for ticket, limit := range map[string]time.Duration{"1-6f9619ff-8b86-4011-b42d-00c04fc964ff": 5500 * time.Millisecond, "": hedgeDelay} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemoryCluster()
			cluster.nodes[0].Node.API = ""
			network := client.WithHTTPClient(&http.Client{Transport: hosts{"a:1": cluster.after(never), "b:1": cluster.after(0)}})
			host := client.PopulateProvider{Name: "host", Inventories: map[string]client.Inventory{"VCPU": {Total: 1}}}
			must(connect(t, []string{"b:1"}, network).Populate(t.Context(), host))(t)

			claim := wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}, Ticket: ticket}
			start := time.Now()
			must(connect(t, []string{"a:1", "b:1"}, network).ClaimInTurn(t.Context(), claim, -1, nil))(t)
			if took := time.Since(start); took != limit {
				t.Errorf("with the ticket %q: got the claim after %v, want %v", ticket, took, limit)
			}
		})
	}
}
