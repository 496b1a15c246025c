package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

const evacuationFarm = `providers:
- name: site
  aggregates: [site]
  children:
  - name: rack-1
    inventories: {CUSTOM_WATT: 1000}
    children:
    - name: old
      traits: [COMPUTE_NODE, CUSTOM_FAST, CUSTOM_TAPE]
      inventories: {VCPU: 16}
      children: [{name: old-disk, inventories: {DISK_GB: 10}}]
    - {name: seats, traits: [MISC_SHARES_VIA_AGGREGATE], aggregates: [site], inventories: {CUSTOM_LICENCE: 9}}
  - name: rack-2
    inventories: {CUSTOM_WATT: 1000}
    children:
    - {name: fast, traits: [COMPUTE_NODE, CUSTOM_FAST], inventories: {VCPU: 2, DISK_GB: 10}}
    - {name: slow, traits: [COMPUTE_NODE], inventories: {VCPU: 2}}
- {name: net, traits: [MISC_SHARES_VIA_AGGREGATE], aggregates: [site], inventories: {IPV4_ADDRESS: {ids: 10.1.0.1-10.1.0.9}}}
`

// storeToEvacuate returns a store with evacuationFarm, after the given subcommands of "claim".
func storeToEvacuate(t *testing.T, claims ...string) *clienttest.Store {
	t.Helper()
	n := clienttest.New(t)
	succeed(t, n, "apply", "-f", applied(t, evacuationFarm))
	for _, line := range claims {
		succeed(t, n, strings.Fields("claim "+line)...)
	}
	return n
}

// wantMoves runs a drain, and compares the outcome and the targets of each claim, by name.
func wantMoves(t *testing.T, n *clienttest.Store, args string, wantCode int, want map[string]string) {
	t.Helper()
	out, errs, code := run(t, "", strings.Fields("drain --move -o json --endpoint "+n.URL+" "+args)...)
	var result struct {
		Moves []struct {
			Name, Outcome string
			To            []string
		}
	}
	if err := json.Unmarshal([]byte(out), &result); err != nil || code != wantCode {
		t.Fatalf("drain %s: got the exit code %d and %v, want %d and JSON\n%s%s", args, code, err, wantCode, out, errs)
	}
	got := map[string]string{}
	for _, m := range result.Moves {
		got[m.Name] = strings.Join(append([]string{m.Outcome}, m.To...), " ")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("drain %s: the moves differ (-want +got):\n%s", args, diff)
	}
}

func wantClaimOfWeb(t *testing.T, n *clienttest.Store, want string) {
	t.Helper()
	if got := claimOfWeb(t, n); got != want {
		t.Errorf("got the claim %s, want %s", got, want)
	}
}

func TestDrainMovesWhatFits(t *testing.T) {
	n := storeToEvacuate(t, "new --name web old:VCPU=2 net:IPV4_ADDRESS=@10.1.0.5",
		"new --name db --below old --find VCPU=2 --trait CUSTOM_FAST", "new --name archive --find VCPU=1 --trait CUSTOM_TAPE")
	want := map[string]string{"db": "moved fast", "web": "moved slow", "archive": "stays"}
	wantMoves(t, n, "old --dry-run", cmdutil.ExitOK, want)
	wantClaimOfWeb(t, n, "net:IPV4_ADDRESS=@10.1.0.5 old:VCPU=2")
	wantMoves(t, n, "old", cmdutil.ExitFailure, want)
	wantClaimOfWeb(t, n, "net:IPV4_ADDRESS=@10.1.0.5 slow:VCPU=2")
	wantOutput(t, cmdutil.ExitFailure, "drain old --move --endpoint "+n.URL, "archive stays: ", "CUSTOM_TAPE", "add --wait")
	wantMoves(t, n, "old --release --yes --wait 1ms", cmdutil.ExitOK, map[string]string{"archive": "stays"})
	wantOutput(t, cmdutil.ExitUsage, "drain old --keep-source --endpoint "+n.URL, "requires --move")
}

func TestDrainForecastCountsEarlierMoves(t *testing.T) {
	n := storeToEvacuate(t, "new --name vm --count 5 --below old --find VCPU=1")
	for _, flag := range []string{"--dry-run", ""} {
		out, _, _ := run(t, "", strings.Fields("drain old --move --endpoint "+n.URL+" "+flag)...)
		got := [...]int{strings.Count(out, "moves to fast"), strings.Count(out, "moves to slow"), strings.Count(out, " stays: ")}
		if want := [...]int{2, 2, 1}; got != want {
			t.Errorf("with %q, got %v claims that move to each host and that stay, want %v:\n%s", flag, got, want, out)
		}
	}
}

func TestDrainSearchesOnceForEqualClaimsThatStay(t *testing.T) {
	n := storeToEvacuate(t, "new --name vm --count 3 --find VCPU=1,IPV4_ADDRESS=1 --trait CUSTOM_TAPE",
		"new --name web --below old --find VCPU=1,IPV4_ADDRESS=1")
	var searches atomic.Int64
	n.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/claims" && !r.URL.Query().Has(wire.ParamDryRun) { // a dry run checks the cluster's level
			searches.Add(1)
		}
		next.ServeHTTP(w, r)
	})
	wantMoves(t, n, "old", cmdutil.ExitFailure, map[string]string{"vm-1": "stays", "vm-2": "stays", "vm-3": "stays", "web": "moved fast"})
	if got := searches.Load(); got != 2 {
		t.Errorf("got %d searches, want one for each of the two kinds of claim", got)
	}
}

// The disk that a claim keeps in a shared pool needs no room on its new host.
func TestDrainForecastIgnoresWhatAClaimKeeps(t *testing.T) {
	n := storeToEvacuate(t)
	succeed(t, n, "apply", "-f", applied(t, `providers:
- {name: volumes, traits: [MISC_SHARES_VIA_AGGREGATE], aggregates: [site], inventories: {DISK_GB: 100}}
- {name: old-disk, inventories: {DISK_GB: 20}}
`))
	succeed(t, n, "cordon", "slow")
	// Claims are tried in the order of their UUIDs.
	for i, claim := range []string{"a old-disk:DISK_GB=10", "b old-disk:DISK_GB=10", "c volumes:DISK_GB=5"} {
		succeed(t, n, strings.Fields(fmt.Sprintf("claim replace 00000000-0000-4000-8000-00000000000%d old:VCPU=1 --name %s", i+1, claim))...)
	}
	want := map[string]string{"a": "moved fast", "b": "stays", "c": "moved fast"}
	wantMoves(t, n, "old --dry-run", cmdutil.ExitOK, want)
	wantMoves(t, n, "old", cmdutil.ExitFailure, want)
}

func TestDrainMovesNothingBeforeTheClusterStoresConditions(t *testing.T) {
	n := storeToEvacuate(t, "new --name web "+webOnOld)
	n.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/claims" {
			next.ServeHTTP(w, r)
			return
		}
		response := httptest.NewRecorder()
		next.ServeHTTP(response, r)
		var result wire.Result
		if err := json.Unmarshal(response.Body.Bytes(), &result); err != nil {
			t.Errorf("got the response %s: %v", response.Body, err)
		}
		result.Changes = slices.DeleteFunc(result.Changes, func(c wire.Change) bool { return c.Kind == "conditions" })
		maps.Copy(w.Header(), response.Header())
		w.Header().Del("Content-Length")
		if err := json.NewEncoder(w).Encode(result); err != nil {
			t.Error(err)
		}
	})
	for _, flag := range []string{"", "--keep-source --wait 1ms"} {
		wantOutput(t, cmdutil.ExitRejected, "drain rack-1 --move --endpoint "+n.URL+" "+flag, "needs format level 15", "rack-1 stays cordoned")
		wantClaimOfWeb(t, n, webOnOld)
	}
}

func TestDrainLeavesClaimsWhoseProgramsCannotFollow(t *testing.T) {
	n := storeToEvacuate(t)
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	onOld := wire.Question{Below: "old", Query: "resources=VCPU:1"}
	for _, claim := range []wire.FindClaim{
		{Name: "held", Question: onOld, LeaseSeconds: 600},
		{Name: "used", Question: onOld, Details: &wire.ConsumerDetails{Host: "old", PID: 7}},
	} {
		if _, err := c.ClaimFound(t.Context(), claim); err != nil {
			t.Fatal(err)
		}
	}
	wantOutput(t, cmdutil.ExitFailure, "drain old --move --endpoint "+n.URL, "held stays: it has a lease", "used stays: a job runs on it (pid 7)")
}

func TestDrainSaysThatAClaimKeepsAPool(t *testing.T) {
	n := storeToEvacuate(t, "new --name web old:VCPU=2 seats:CUSTOM_LICENCE=1")
	drain := "drain rack-1 --move --endpoint " + n.URL
	wantOutput(t, cmdutil.ExitFailure, drain, "web moves to fast, but it keeps its part of seats")
	wantOutput(t, cmdutil.ExitFailure, drain, "web stays: it keeps its part of seats")
}

const (
	webOnOld     = "net:IPV4_ADDRESS=@10.1.0.5 old:VCPU=2 rack-1:CUSTOM_WATT=200"
	webOnFast    = "fast:VCPU=2 net:IPV4_ADDRESS=@10.1.0.5 rack-2:CUSTOM_WATT=200"
	migrateWeb   = "move web --from rack-1 --keep-source"
	webMigrating = "fast:VCPU=2 " + webOnOld + " rack-2:CUSTOM_WATT=200"
)

func TestRepeatedDrainAwaitsTheSameMigration(t *testing.T) {
	n := storeToEvacuate(t, "new --name web "+webOnOld)
	for range 2 {
		out, _, _ := run(t, "", strings.Fields("drain rack-1 --move --keep-source --wait 1ms -o json --endpoint "+n.URL)...)
		hasInOrder(t, out, `"outcome": "migrating"`)
		wantClaimOfWeb(t, n, webMigrating)
	}
	hasInOrder(t, succeed(t, n, "claim", "show", "web"), "migrates", "from ", "old", " to ", "fast")
	wantMoves(t, n, "fast", cmdutil.ExitFailure, map[string]string{"web": "stays"})

	// The source is dropped during the third listing, which is the first of those that wait.
	listings := 0
	n.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/consumers" {
			if listings++; listings == 3 {
				run(t, "", "claim", "drop", "web", "old", "--endpoint", n.URL)
			}
		}
		next.ServeHTTP(w, r)
	})
	out, errs, code := run(t, "", "drain", "rack-1", "--move", "--keep-source", "--endpoint", n.URL)
	if code != cmdutil.ExitOK || !strings.Contains(out, "web is already migrating to ") {
		t.Errorf("got the exit code %d, want 0 after the earlier migration\n%s%s", code, out, errs)
	}
	wantClaimOfWeb(t, n, webOnFast)
}

func TestDrainReleasesOneWholeSide(t *testing.T) {
	for drained, want := range map[string]string{"old": webOnFast, "fast": webOnOld} {
		t.Run(drained, func(t *testing.T) {
			n := storeToEvacuate(t, "new --name web "+webOnOld, migrateWeb)
			wantOutput(t, cmdutil.ExitOK, "drain --release --yes --wait 1ms --endpoint "+n.URL+" "+drained, "one side of a migration", "CUSTOM_WATT=200")
			wantClaimOfWeb(t, n, want)
			if out := succeed(t, n, "claim", "show", "web", "-o", "json"); strings.Contains(out, `"side"`) {
				t.Errorf("got\n%s\nwant no side", out)
			}
		})
	}
}

// The program may still run on the source's CPUs.
func TestDrainOfADiskKeepsTheMachineOfItsSide(t *testing.T) {
	n := storeToEvacuate(t, "new --name web old:VCPU=2 old-disk:DISK_GB=5", "move web --keep-source")
	wantOutput(t, cmdutil.ExitOK, "drain old-disk --release --yes --wait 1ms --endpoint "+n.URL)
	wantClaimOfWeb(t, n, "fast:DISK_GB=5,VCPU=2 old:VCPU=2")
}
