package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestDrainReleasesTheRestOnlyWithTheLastMachine(t *testing.T) {
	n := clienttest.New(t)
	succeed(t, n, "apply", "-f", applied(t, `providers:
- {name: burnt, traits: [COMPUTE_NODE], inventories: {VCPU: 8}}
- {name: spare, traits: [COMPUTE_NODE], inventories: {VCPU: 8}}
- {name: pool, inventories: {CUSTOM_VLAN: {ids: [100-109]}}}
- {name: seats, inventories: {CUSTOM_LICENCE: 9}}
`))
	succeed(t, n, "claim", "new", "burnt:VCPU=1", "pool:CUSTOM_VLAN=@100", "--name", "lost")
	succeed(t, n, "claim", "new", "burnt:VCPU=1", "spare:VCPU=1", "pool:CUSTOM_VLAN=@101", "--name", "migrating", "--for", "1h")
	succeed(t, n, "claim", "new", "seats:CUSTOM_LICENCE=1", "pool:CUSTOM_VLAN=@102", "--name", "no-machine")
	drain := func(args ...string) string {
		t.Helper()
		out, errs, code := run(t, "", append([]string{"drain", "--release", "--yes", "--wait", "1ms", "--endpoint", n.URL}, args...)...)
		if code != cmdutil.ExitOK {
			t.Fatalf("drain %v: got the exit code %d, want 0\n%s%s", args, code, out, errs)
		}
		return errs
	}
	notice := drain("burnt", "--dry-run")
	hasInOrder(t, notice, "no other machine", "lost: pool:CUSTOM_VLAN=@100")
	if strings.Contains(notice, "@101") {
		t.Errorf("got %q, want no notice for a claim that keeps a machine", notice)
	}
	drain("burnt")
	drain("seats")
	fails(t, n, cmdutil.ExitRejected, "claim", "show", "lost")
	hasInOrder(t, succeed(t, n, "claim", "show", "migrating"), "@101")
	hasInOrder(t, succeed(t, n, "claim", "show", "no-machine"), "@102")

	// No job can start on a canceled claim.
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	kept, err := c.Consumer(t.Context(), "migrating")
	if err != nil {
		t.Fatal(err)
	}
	if hold, _, err := c.HoldOf(t.Context(), kept.UUID, ""); err != nil || hold.CanceledBy != "" {
		t.Errorf("got the hold %+v and the error %v for a claim that keeps a machine, want it not canceled", hold, err)
	}
}

// Bandwidth has a standard class, but is no sign of a machine.
func TestDrainOfAnUplinkKeepsTheBench(t *testing.T) {
	n := clienttest.New(t)
	succeed(t, n, "apply", "-f", applied(t, `providers:
- name: lab
  children:
  - {name: bench, inventories: {CUSTOM_BENCH: 1}}
  - {name: uplink, inventories: {NET_BW_EGR_KILOBIT_PER_SEC: 1000}}
`))
	succeed(t, n, strings.Fields("claim new --name web bench:CUSTOM_BENCH=1 uplink:NET_BW_EGR_KILOBIT_PER_SEC=10")...)
	wantOutput(t, cmdutil.ExitOK, "drain uplink --release --yes --wait 1ms --endpoint "+n.URL)
	if got, want := claimOfWeb(t, n), "bench:CUSTOM_BENCH=1"; got != want {
		t.Errorf("got the claim %s, want %s", got, want)
	}
}

func TestDrainDoesNotReadTheSubtreeForEachClaim(t *testing.T) {
	reads := func(claims string) int64 {
		n := clienttest.New(t)
		succeed(t, n, "apply", "-f", applied(t, "providers: [{name: host, inventories: {VCPU: 20}}]"))
		succeed(t, n, "claim", "new", "--find", "VCPU=1", "--count", claims)
		var count atomic.Int64
		n.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/v1/providers") {
				count.Add(1)
			}
			next.ServeHTTP(w, r)
		})
		wantOutput(t, cmdutil.ExitOK, "drain host --release --yes --wait 1ms --endpoint "+n.URL)
		return count.Load()
	}
	if few, many := reads("2"), reads("20"); few != many {
		t.Errorf("got %d requests about providers for 2 claims and %d for 20, want the same number", few, many)
	}
}
