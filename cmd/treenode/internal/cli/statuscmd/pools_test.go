package statuscmd

import (
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

func TestNumberedPoolHasOneRowAndItsHolders(t *testing.T) {
	eva := wire.StatusHolder{Consumer: "53999fda-0000-4000-8000-000000000001", User: "eva", Name: "router", Since: now.Add(-time.Hour), LeaseSeconds: 30}
	status := &wire.Status{Now: now, Pools: []wire.PoolStatus{
		{Name: "net", ResourceClass: "CUSTOM_VLAN", IDs: "1-96,98,100,102-103", Capacity: 100, Used: 50, More: true, Shares: []wire.PoolShare{
			{Amount: 1, IDs: "7", Holder: eva}, {Amount: 9, IDs: "8,9,10,11,12,13,14,15", Holder: eva},
		}},
		{Name: "old", ResourceClass: "IPV4_ADDRESS", IDs: "10.0.0.1", Capacity: 1, Reason: "restored"},
	}}
	const want = `POOL  CLASS         IDS              USER  RUNNING  ENDS     ID        COMMAND
net   VLAN          1-96,98,100,...  █████░░░░░ 50 of 100 free
                    7                eva   1h       on exit  53999fda  router
                    8,9 and 7 more   eva   1h       on exit  53999fda  router
                    (40 ids)         other claims
old   IPV4_ADDRESS  10.0.0.1         ░░░░░░░░░░ 1 of 1 out of service: restored
`
	if got := format(status, client.StatusFilter{}, layout{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
