package cli

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/transport/wire"
)

const amendFarm = `providers:
- name: host-1
  traits: [COMPUTE_NODE]
  aggregates: [site]
  inventories: {VCPU: 8, DISK_GB: 100}
  children:
  - {name: disk-1, inventories: {DISK_GB: 100}}
- name: host-2
  traits: [COMPUTE_NODE]
  aggregates: [site]
  inventories: {VCPU: 8, DISK_GB: 100}
- name: "net:a"
  traits: [MISC_SHARES_VIA_AGGREGATE]
  aggregates: [site]
  inventories:
    IPV4_ADDRESS: {ids: 10.1.0.1-10.1.0.9}
    CUSTOM_V6: {ids: "2001:db8::1-2001:db8::9"}
`

const webAtFirst = "host-1:VCPU=2 net:a:IPV4_ADDRESS=@10.1.0.1+10.1.0.2"

// storeWithWeb returns a store with amendFarm, in which the timed claim "web" has webAtFirst.
func storeWithWeb(t *testing.T) *clienttest.Store {
	t.Helper()
	n := clienttest.New(t)
	succeed(t, n, "apply", "-f", applied(t, amendFarm))
	succeed(t, n, strings.Fields("claim new --name web --for 1h "+webAtFirst)...)
	return n
}

// claimOfWeb returns the allocations of "web" as arguments of a command, with sorted providers and ids.
func claimOfWeb(t *testing.T, n *clienttest.Store) string {
	t.Helper()
	var claim struct {
		Allocations []struct {
			wire.Allocation
			Name string `json:"provider_name"`
		}
	}
	if err := json.Unmarshal([]byte(succeed(t, n, "claim", "show", "web", "-o", "json")), &claim); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, a := range claim.Allocations {
		for ids := range maps.Values(a.IDs) {
			slices.Sort(ids)
		}
		all = append(all, a.Name+":"+render.Claimed(a.Resources, a.IDs))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestAmendCommandsAndTheirUndo(t *testing.T) {
	const addresses = "IPV4_ADDRESS=@10.1.0.1+10.1.0.2"
	for _, c := range []struct{ line, want, undo string }{
		{"add web IPV4_ADDRESS=1", webAtFirst + "+10.1.0.3", "drop"},
		{"add web vcpu=1 v6=@2001:db8::5", "host-1:VCPU=3 net:a:CUSTOM_V6=@2001:db8::5," + addresses, "drop"},
		{"add web net:a:CUSTOM_V6=@2001:db8::5 disk-1:DISK_GB=5 host-1:DISK_GB=7", "disk-1:DISK_GB=5 host-1:DISK_GB=7,VCPU=2 net:a:CUSTOM_V6=@2001:db8::5," + addresses, "drop"},
		{"drop web @10.1.0.1", "host-1:VCPU=2 net:a:IPV4_ADDRESS=@10.1.0.2", "add"},
		{"drop web VCPU=1,IPV4_ADDRESS=1", "host-1:VCPU=1 net:a:IPV4_ADDRESS=@10.1.0.1", "add"},
		{"drop web net:a:" + addresses, "host-1:VCPU=2", "add"},
		{"drop web net:a", "host-1:VCPU=2", "add"},
		{"drop web host-1:", "net:a:" + addresses, "add"},
		{"drop web VCPU", "net:a:" + addresses, "add"},
	} {
		t.Run(c.line, func(t *testing.T) {
			n := storeWithWeb(t)
			args := strings.Fields("claim " + c.line)
			succeed(t, n, append(args, "--dry-run")...)
			out := succeed(t, n, args...)
			if got := claimOfWeb(t, n); got != c.want {
				t.Errorf("got the claim %s, want %s", got, c.want)
			}
			commands := undo(t, n, out)
			if got := claimOfWeb(t, n); got != webAtFirst || len(commands) != 1 || !strings.HasPrefix(commands[0], "claim "+c.undo) {
				t.Errorf("after the undo %q, got the claim %s; want one \"claim %s\" that leads to %s", commands, got, c.undo, webAtFirst)
			}
		})
	}
}

// A replacement is no undo, because it would release what the claim gains later.
func TestAmendmentWithoutAnExactInverseHasNoUndo(t *testing.T) {
	const addresses = " net:a:IPV4_ADDRESS=@10.1.0.1+10.1.0.2"
	for _, c := range []struct{ before, line, want string }{
		{"", "move web VCPU=3", "host-2:VCPU=3" + addresses},
		{"", "move web --keep-source", "host-1:VCPU=2 host-2:VCPU=2" + addresses},
		// A drop from host-1 would take from its disk first.
		{"add web host-1:DISK_GB=5 disk-1:DISK_GB=20", "add web host-1:DISK_GB=3", "disk-1:DISK_GB=20 host-1:DISK_GB=8,VCPU=2" + addresses},
	} {
		t.Run(c.line, func(t *testing.T) {
			n := storeWithWeb(t)
			if c.before != "" {
				succeed(t, n, strings.Fields("claim "+c.before)...)
			}
			if out := succeed(t, n, strings.Fields("claim "+c.line)...); strings.Contains(out, "To undo it") {
				t.Errorf("got\n%s\nwant no undo", out)
			}
			if got := claimOfWeb(t, n); got != c.want {
				t.Errorf("got the claim %s, want %s", got, c.want)
			}
		})
	}
}

func TestAmendCommandsRefuse(t *testing.T) {
	n := storeWithWeb(t)
	for wantCode, cases := range map[int]map[string]string{
		cmdutil.ExitUsage: {
			"add web": "an amount is required", "add web host-1:VCPU=1 --isolate": "--isolate: requires an amount", "add web IPV4_ADDRESS=@": "name each id",
			"drop web :VCPU": "not of the form", "drop web =2": "not of the form", "drop web VCPU=": "VCPU", "drop web VCPU=0": "at least 1",
			"drop web @": "name each id", "drop web @1-5": "name each id", "move web host-2": "--below",
		},
		cmdutil.ExitRejected: {
			"add web VCPU=7": "no room", "add wep VCPU=1": "web", "add web IPV4_ADDRESS=@10.9.0.1": "10.9.0.1", "move web VCPU=9": "no room",
			"drop web 10.1.0.1": "write @10.1.0.1", "drop web host-2": "nothing that matches", "drop web VCPU,IPV4_ADDRESS": "release it",
		},
	} {
		for line, want := range cases {
			hasInOrder(t, fails(t, n, wantCode, strings.Fields("claim "+line)...), want)
		}
	}
	if got := claimOfWeb(t, n); got != webAtFirst {
		t.Errorf("got the claim %s, want it unchanged", got)
	}
}

func TestMoveIgnoresTheSourceOfAnImport(t *testing.T) {
	n := storeWithWeb(t)
	t.Setenv("TREENODE_FROM", "https://placement.test")
	var result wire.Result
	if err := json.Unmarshal([]byte(succeed(t, n, "claim", "move", "web", "-o", "json")), &result); err != nil {
		t.Fatal(err)
	}
	if len(result.Chosen) != 1 || !slices.ContainsFunc(result.Chosen[0].Allocations, func(a wire.ChosenAllocation) bool { return a.Name == "host-2" }) {
		t.Errorf("got %+v, want one claim on host-2", result.Chosen)
	}
}

func TestCommandsNameAndFindIDs(t *testing.T) {
	n := storeWithWeb(t)
	hasInOrder(t, succeed(t, n, "find", "VCPU=1,IPV4_ADDRESS=@10.1.0.5"), "To claim the first", "net:a:IPV4_ADDRESS=@10.1.0.5")
	hasInOrder(t, succeed(t, n, "claim", "new", "--find", "VCPU=1,IPV4_ADDRESS=@10.1.0.5,10.1.0.6"), "net:a:IPV4_ADDRESS=@10.1.0.5+10.1.0.6")
	succeed(t, n, "claim", "add", "web", "CUSTOM_V6=9")
	hasInOrder(t, succeed(t, n, "inventory", "list", "net:a", "--free-ids"), "CUSTOM_V6", "none\n", " 10.1.0.3-10.1.0.4\n", " 10.1.0.7-10.1.0.9\n")
	hasInOrder(t, succeed(t, n, "inventory", "list", "net:a", "--free-ids", "-o", "json"), `"CUSTOM_V6": ""`, `"10.1.0.3-10.1.0.4,10.1.0.7-10.1.0.9"`)
	hasInOrder(t, succeed(t, n, "inventory", "list", "host-1", "--free-ids"), "No inventory")
	if got := succeed(t, n, "provider", "list", "--id", "10.1.0.5"); !strings.Contains(got, "net:a") || strings.Contains(got, "host-1") {
		t.Errorf("got\n%s\nwant only net:a", got)
	}
}

func TestAmendCompletion(t *testing.T) {
	t.Setenv("TREENODE_ENDPOINT", storeWithWeb(t).URL)
	for line, want := range map[string]string{
		"add ": "web", "add web CUSTOM_": "CUSTOM_V6=", "add web di": "disk-1:", "add web disk-1:": "disk-1:DISK_GB=",
		"drop web VCPU ": "@10.1.0.1 @10.1.0.2 IPV4_ADDRESS host-1 net:a", "move ": "web", "move web --from host": "host-1 host-2", "move web --prefer ": "pack spread",
	} {
		out, _, _ := run(t, "", strings.Split("__complete claim "+line, " ")...)
		words := strings.Fields(out) // the last is the shell's directive
		if got := strings.Join(words[:len(words)-1], " "); got != want {
			t.Errorf("claim %s: got the completions %q, want %q", line, got, want)
		}
	}
}

func TestHistoryOfAnAddress(t *testing.T) {
	slowtest.Skip(t)
	endpoint, stop := startWithAuditFileBytes(t, t.TempDir(), 1<<20)
	defer stop()
	t.Setenv("TREENODE_ENDPOINT", endpoint)
	for _, line := range []string{
		"apply -f " + applied(t, amendFarm), "claim new --name web " + webAtFirst, "claim add web IPV4_ADDRESS=@10.1.0.5", "claim drop web @10.1.0.5",
	} {
		wantOutput(t, cmdutil.ExitOK, line)
	}
	wantOutput(t, cmdutil.ExitOK, "history 10.1.0.5", "web", "10.1.0.5 of net:a is free.")
	wantOutput(t, cmdutil.ExitOK, "history 10.1.0.1", "10.1.0.1 of net:a is held by web.")
	wantOutput(t, cmdutil.ExitOK, "history 10.9.0.1", "No provider lists 10.9.0.1 now.")
	wantOutput(t, cmdutil.ExitOK, "history 100", "treenode history id:100")
}
