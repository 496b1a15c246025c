package cli

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

const novaHostRejected = "has the traits of one of Nova's hosts"

// novaCloud returns a store with a rack, two of Nova's hosts, and a host that is not Nova's.
func novaCloud(t *testing.T) *clienttest.Store {
	t.Helper()
	n := clienttest.New(t)
	const farm = `providers:
- {name: rack, children: [{name: native, traits: [COMPUTE_NODE], inventories: {VCPU: 8}}]}
- {name: compute, traits: [COMPUTE_NODE, COMPUTE_VOLUME_EXTEND], inventories: {VCPU: 8, MEMORY_MB: 8192}}
- {name: owned, traits: [OWNER_NOVA], inventories: {VCPU: 8}}`
	if _, errs, code := run(t, farm, "apply", "-f", "-", "--endpoint", n.URL); code != cmdutil.ExitOK {
		t.Fatalf("apply: exit code %d: %s", code, errs)
	}
	return n
}

func novaClient(t *testing.T, n *clienttest.Store) *client.Client {
	t.Helper()
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNovaHostsStayRoots(t *testing.T) {
	n := novaCloud(t)
	const (
		moved   = "providers: [{name: rack, children: [{name: compute}]}]"
		created = "providers: [{name: rack, children: [{name: added, traits: [COMPUTE_VOLUME_EXTEND]}]}]"
		device  = "providers: [{name: compute, children: [{name: pci, traits: [OWNER_NOVA, COMPUTE_MANAGED_PCI_DEVICE], inventories: {PGPU: 1}}]}]"
	)
	for _, c := range []struct {
		line, input string
		rejected    bool
	}{
		{"provider move compute --parent rack", "", true},
		{"provider move compute --parent rack --dry-run", "", true},
		{"provider move owned --parent compute", "", true},
		{"trait add native COMPUTE_VOLUME_EXTEND", "", true},
		{"trait add native OWNER_NOVA", "", true},
		{"diff -f -", moved, true},
		{"apply -f -", moved, true},
		{"apply -f -", created, true},
		{"apply -f -", device, false},
		{"inventory replace pci VCPU=1", "", true},
		{"inventory replace pci PGPU=2", "", false},
		{"trait add native COMPUTE_STATUS_DISABLED", "", false},
		{"trait add native COMPUTE_ARCH_AARCH64", "", false},
		{"trait add compute COMPUTE_TRUSTED_CERTS", "", false},
		{"provider move native --to-root", "", false},
		{"provider move native --parent rack", "", false},
	} {
		_, errs, code := run(t, c.input, append(strings.Fields(c.line), "--endpoint", n.URL)...)
		if (code != cmdutil.ExitOK) != c.rejected || strings.Contains(errs, novaHostRejected) != c.rejected || strings.Contains(errs, "--disable") {
			t.Errorf("treenode %s with %q: got the exit code %d and %q; want a rejection: %t", c.line, c.input, code, errs, c.rejected)
		}
	}
	if out, _, _ := run(t, "", "doctor", "--endpoint", n.URL); strings.Contains(out, "Nova") {
		t.Errorf("doctor printed\n%s\nwant nothing about Nova", out)
	}
}

func TestNovaHostsStayRootsInGo(t *testing.T) {
	c, ctx := novaClient(t, novaCloud(t)), t.Context()
	move := func(parent string) wire.Op {
		return wire.Op{MoveProvider: &wire.MoveProvider{Provider: "compute", Parent: parent}}
	}
	_, moveErr := c.Txn(ctx, wire.Txn{Ops: []wire.Op{move("rack")}})
	populate := &wire.Populate{Providers: []wire.PopulateProvider{{Name: "added", Parent: "rack", Traits: []string{"COMPUTE_VOLUME_EXTEND"}}}}
	_, populateErr := c.Txn(ctx, wire.Txn{Ops: []wire.Op{{Populate: populate}}})
	populate = &wire.Populate{Providers: []wire.PopulateProvider{{Name: "compute", Parent: "rack"}}}
	_, keptTraitsErr := c.Txn(ctx, wire.Txn{Ops: []wire.Op{{Populate: populate}}})
	for name, err := range map[string]error{"move": moveErr, "populate": populateErr, "populate without traits": keptTraitsErr} {
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != wire.CodeManagedByNova {
			t.Errorf("%s: got %v, want the code %s", name, err, wire.CodeManagedByNova)
		}
	}
	if _, err := c.Txn(ctx, wire.Txn{Ops: []wire.Op{move("rack"), move("")}}); err != nil {
		t.Errorf("a transaction that leaves the host a root: got %v, want no error", err)
	}
}

func TestNestedNovaHostCanBeCopiedAndRepaired(t *testing.T) {
	from, to := novaCloud(t), clienttest.New(t)
	move := wire.Op{MoveProvider: &wire.MoveProvider{Provider: "compute", Parent: "rack"}}
	if _, err := novaClient(t, from).Txn(t.Context(), wire.Txn{Ops: []wire.Op{move}, AllowNestedNovaHosts: true}); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "export.json")
	if err := os.WriteFile(path, []byte(succeed(t, from, "export")), 0o600); err != nil {
		t.Fatal(err)
	}
	succeed(t, to, "import", "--file", path)

	const fix = "treenode provider move --to-root compute"
	if out, _, code := run(t, "", "doctor", "--endpoint", to.URL); code != cmdutil.ExitFailure || !strings.Contains(out, fix) {
		t.Errorf("doctor exited with %d and printed\n%s\nwant a failure, and %q", code, out, fix)
	}
	succeed(t, to, "trait", "add", "compute", "COMPUTE_TRUSTED_CERTS")
	succeed(t, to, strings.Fields(fix)[1:]...)
	if out, _, _ := run(t, "", "doctor", "--endpoint", to.URL); strings.Contains(out, "Nova") {
		t.Errorf("after the repair, doctor printed\n%s\nwant nothing about Nova", out)
	}
}

func TestFitWithoutAConditionIsAnUpperBound(t *testing.T) {
	n := novaCloud(t)
	for more, want := range map[string]string{
		`"Properties": {"pci_passthrough:alias": "a100:1"}`: "at most 4",
		`"Required": ["CUSTOM_GPU"]`:                        "at most 4",
		`"Required": []`:                                    "4",
		`"Owner": "me"`:                                     "4",
		`"Properties": {"hw:cpu_sockets": "2"}`:             "4",
	} {
		file := `[{"Name": "small", "RAM": 512, "VCPUs": 2, ` + more + `}]`
		if out, errs, _ := run(t, file, "fit", "-f", "-", "--endpoint", n.URL); !regexp.MustCompile(`(?m)^small +` + want + ` `).MatchString(out) {
			t.Errorf("%s: got\n%s%s\nwant the count %q", more, out, errs, want)
		}
		if out, _, _ := run(t, file, "fit", "-f", "-", "-o", "json", "--endpoint", n.URL); strings.Contains(out, `"exact": true`) != (want == "4") {
			t.Errorf("%s: got %s, want it to be exact only if the count is 4", more, out)
		}
	}
}
