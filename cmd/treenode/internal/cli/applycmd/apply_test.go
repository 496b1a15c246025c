package applycmd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/farmcmd"
	"github.com/treenode/treenode/transport/wire"
)

func connect(t *testing.T, endpoint string) *client.Client {
	t.Helper()
	c, err := client.New([]string{endpoint})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func isCommit(r *http.Request) bool { return r.URL.Path == "/v1/txn" && !r.URL.Query().Has("dry_run") }

func TestApplyBesideClaims(t *testing.T) {
	for name, limit := range map[string]size{"one transaction": stepLimit, "steps": {manyOps, anyBytes}} {
		t.Run(name, func(t *testing.T) {
			limitSteps(t, limit)
			store, file := clienttest.New(t), oneRack+hosts("rack", 0, 20)
			mustApply(t, store.URL, file)
			other := store.Join()
			defer other.Close()
			c, claims := connect(t, other.URL), 0
			store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
				if isCommit(r) {
					claim := wire.ConsumerClaim{UUID: "0a9d2d9c-5b0e-4f6e-9d5e-7f1b3c2a4e10"}
					for i := range 20 {
						claim.Allocations = append(claim.Allocations, wire.Allocation{Provider: fmt.Sprintf("h%02d", i), Resources: map[string]int64{"VCPU": int64(1 + claims%2)}})
					}
					claims++
					if _, err := c.Claim(r.Context(), claim); err != nil {
						t.Error(err)
					}
				}
				next.ServeHTTP(w, r)
			})
			mustApply(t, store.URL, strings.NewReplacer("[COMPUTE_NODE]", "[COMPUTE_NODE, CUSTOM_NEW]", "VCPU: 8", "VCPU: 4").Replace(file))
			if n := strings.Count(currentFarm(t, store.URL), "CUSTOM_NEW"); n != 20 || claims == 0 {
				t.Errorf("got %d hosts with the trait after %d claims, want 20 after some", n, claims)
			}
		})
	}
}

func TestPruneConfirmsResets(t *testing.T) {
	const plain = "inventories: {VCPU: 8}"
	for name, c := range map[string]struct{ before, after string }{
		"reserved":       {"inventories: {VCPU: {total: 8, reserved: 1}}", plain},
		"min_unit":       {"inventories: {VCPU: {total: 8, min_unit: 2}}", plain},
		"max_unit":       {"inventories: {VCPU: {total: 8, max_unit: 2}}", plain},
		"step_size":      {"inventories: {VCPU: {total: 8, step_size: 2}}", plain},
		"ratio":          {"inventories: {VCPU: {total: 8, allocation_ratio: 2}}", plain},
		"ratio 0":        {"inventories: {VCPU: {total: 8, no_ratio: true}}", plain},
		"no_ratio false": {"inventories: {VCPU: {total: 8, allocation_ratio: 2}}", "inventories: {VCPU: {total: 8, no_ratio: false}}"},
		"metadata":       {"resources: {PCI_DEVICE: [{identifier: a, metadata: m}]}", "resources: {PCI_DEVICE: [{identifier: a}]}"},
		"parent":         {"parent: site", `parent: ""`},
	} {
		t.Run(name, func(t *testing.T) {
			store, file := clienttest.New(t), "providers: [{name: h, "+c.after+"}]"
			mustApply(t, store.URL, site+"- {name: h, "+c.before+"}")
			before := currentFarm(t, store.URL)
			if out, err := execute(t, NewApply(), store.URL, file, "-f", "-"); err != nil || !strings.Contains(out, "--prune removes these") {
				t.Errorf("without --prune: got %q, %v; want a list of what is kept", out, err)
			}
			if _, err := execute(t, NewApply(), store.URL, file, "-f", "-", "--prune"); err == nil || !strings.Contains(err.Error(), "--yes") {
				t.Errorf("with --prune: got %v, want a request for --yes", err)
			}
			if got := currentFarm(t, store.URL); got != before {
				t.Errorf("without confirmation: got\n%swant\n%s", got, before)
			}
			if mustApply(t, store.URL, file, "--prune", "--yes"); currentFarm(t, store.URL) == before {
				t.Error("--prune --yes changed nothing")
			}
		})
	}
}

func TestFarmFileUndoesChanges(t *testing.T) {
	const everything = "inventories: {VCPU: {total: 2, reserved: 1}, DISK_GB: 1}, traits: [CUSTOM_X], aggregates: [x], resources: {PCI_DEVICE: [{identifier: a, metadata: m}]}"
	for name, change := range map[string]string{
		"fill an empty provider": "[{name: bare, " + everything + "}]",
		"replace contents":       "[{name: h00, " + everything + "}]",
		"remove a subtree":       "[{name: site, children: []}]",
		"add below a leaf":       "[{name: extra, parent: bare}]",
		"move a root":            "[{name: bare, parent: h00}]",
		"invert the tree":        `[{name: rack, parent: "", children: [{name: site}]}]`,
		"insert a level":         "[{name: row, parent: site, children: [{name: rack, children: [{name: h01}]}]}]",
	} {
		for _, format := range []string{"table", "json"} {
			t.Run(name+"/"+format, func(t *testing.T) {
				store := clienttest.New(t)
				mustApply(t, store.URL, oneRack+"- {name: bare}\n"+hosts("rack", 0, 2))
				want := currentFarm(t, store.URL)
				old, err := execute(t, farmcmd.NewFarm(), store.URL, "", "-o", format)
				if err != nil {
					t.Fatal(err)
				}
				mustApply(t, store.URL, old) // empty keys are valid without --prune too
				if mustApply(t, store.URL, "providers: "+change, "--prune", "--yes"); currentFarm(t, store.URL) == want {
					t.Fatal("the change had no effect")
				}
				mustApply(t, store.URL, old, "--prune", "--yes")
				if got := currentFarm(t, store.URL); got != want {
					t.Errorf("got\n%swant\n%s", got, want)
				}
			})
		}
	}
}

func TestFarmFileUndoesRenames(t *testing.T) {
	for _, name := range []string{"site", "h00", "h00-a"} {
		t.Run(name, func(t *testing.T) {
			store := clienttest.New(t)
			mustApply(t, store.URL, site+hosts("site", 0, 2))
			c, old := connect(t, store.URL), currentFarm(t, store.URL)
			renamed, err := c.RenameProvider(client.WithChanges(t.Context()), name, "other")
			if err != nil {
				t.Fatal(err)
			}
			store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/history" { // the store has no audit log
					next.ServeHTTP(w, r)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				json.NewEncoder(w).Encode(wire.History{Records: []wire.AuditRecord{{Changes: renamed.Changes}}})
			})
			mustApply(t, store.URL, old, "--prune", "--yes")
			if p, err := c.Provider(t.Context(), renamed.Changes[0].Provider); err != nil || p.Name != name || currentFarm(t, store.URL) != old {
				t.Errorf("got the name %q, %v; want %s and the old farm", p.Name, err, name)
			}
		})
	}
}

// The cluster stops responding after it has made one step. The same command line then makes the rest.
func TestRerunWithRequestID(t *testing.T) {
	for name, n := range map[string]int{"one step": 1, "one step is left": 8, "several are left": 20} {
		t.Run(name, func(t *testing.T) {
			limitSteps(t, size{manyOps, anyBytes})
			store, file := clienttest.New(t), oneRack+hosts("rack", 0, n)
			id, err := client.NewRequestID()
			if err != nil {
				t.Fatal(err)
			}
			store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
				if !isCommit(r) {
					next.ServeHTTP(w, r)
					return
				}
				store.Always(clienttest.Refuse(wire.CodeForbidden))
				clienttest.LostAnswer(next, w, r)
			})
			_, err = execute(t, NewApply(), store.URL, file, "-f", "-", "--request-id", id)
			if want := "\n  apply --endpoint " + store.URL + " --file -\nPass the same file on standard input again."; err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Fatalf("got %v, want an error that ends with %s", err, want)
			}
			store.Always(nil)
			mustApply(t, store.URL, file, "--request-id", id)
			if got := strings.Count(currentFarm(t, store.URL), "VCPU"); got != n {
				t.Errorf("got %d hosts, want %d", got, n)
			}
		})
	}
}

// A late repetition must not overwrite what somebody has changed since the first run.
func TestUsedRequestIDChangesNothing(t *testing.T) {
	store, file := clienttest.New(t), "providers: [{name: h, inventories: {VCPU: 8}}]"
	id, err := client.NewRequestID()
	if err != nil {
		t.Fatal(err)
	}
	mustApply(t, store.URL, file, "--request-id", id)
	mustApply(t, store.URL, "providers: [{name: h, inventories: {VCPU: 4}}]")
	want := currentFarm(t, store.URL)
	_, err = execute(t, NewApply(), store.URL, file, "-f", "-", "--request-id", id)
	if advice := " --file -\n"; client.CodeOf(err) != wire.CodeRequestIDReused || !strings.Contains(err.Error(), advice) {
		t.Errorf("got %v, want request_id_reused and a command without the ID", err)
	}
	if got := currentFarm(t, store.URL); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestFarmFileWithUUIDsIsExact(t *testing.T) {
	rename := func(from, to string) wire.Op {
		return wire.Op{RenameProvider: &wire.RenameProvider{Provider: from, Name: to}}
	}
	create := func(name, parent string) wire.Op {
		return wire.Op{CreateProvider: &wire.CreateProvider{Name: name, Parent: parent}}
	}
	remove := wire.Op{RemoveProvider: &wire.RemoveProvider{Provider: "h00-a"}}
	for name, c := range map[string]struct {
		change  []wire.Op
		refusal string
	}{
		"remove":                   {change: []wire.Op{remove}},
		"remove and create again":  {change: []wire.Op{remove, create("h00-a", "h00")}},
		"rename a host":            {change: []wire.Op{rename("h00", "x"), rename("h00-a", "x-a")}},
		"rename a root host":       {change: []wire.Op{rename("alone", "x")}},
		"swap names":               {change: []wire.Op{rename("h00", "x"), rename("h01", "h00"), rename("x", "h01")}},
		"rename and reuse":         {change: []wire.Op{rename("h00", "x"), create("h00", "site")}},
		"a new root with the name": {change: []wire.Op{rename("h00", "x"), create("h00", "")}, refusal: "already has this name"},
	} {
		t.Run(name, func(t *testing.T) {
			store := clienttest.New(t)
			mustApply(t, store.URL, site+"- {name: alone, inventories: {VCPU: 2}}\n"+hosts("site", 0, 2))
			save := func() string {
				out, err := execute(t, farmcmd.NewFarm(), store.URL, "", "--uuids")
				if err != nil {
					t.Fatal(err)
				}
				return out
			}
			old := save()
			if _, err := connect(t, store.URL).Txn(t.Context(), wire.Txn{Ops: c.change}); err != nil {
				t.Fatal(err)
			}
			want := old
			if c.refusal != "" {
				want = save()
			}
			_, err := execute(t, NewApply(), store.URL, old, "-f", "-", "--prune", "--yes")
			if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got the error %v, want %q", err, c.refusal)
			}
			if got := save(); got != want || strings.Count(old, "uuid: ") != 8 {
				t.Errorf("got\n%swant, with 8 UUIDs,\n%s", got, want)
			}
		})
	}
}

func TestPruneNeedsKeyChildren(t *testing.T) {
	for entry, want := range map[string]int{
		"{name: h00}":                            2,
		"{name: h00, children: [{name: h00-a}]}": 1,
		"{name: h00, children: []}":              0,
	} {
		store := clienttest.New(t)
		mustApply(t, store.URL, site+hosts("site", 0, 1))
		mustApply(t, store.URL, "providers: [{name: site, children: ["+entry+"]}]", "--prune", "--yes")
		if got := strings.Count(currentFarm(t, store.URL), "PGPU"); got != want {
			t.Errorf("%s: got %d GPUs, want %d", entry, got, want)
		}
	}
}

func TestFarmFileUndoesAggregateRenames(t *testing.T) {
	for name, c := range map[string]struct {
		flags   []string
		renames [][2]string
		limit   size
	}{
		"by UUID":          {[]string{"--uuids"}, [][2]string{{"pool", "x"}}, stepLimit},
		"by UUID, as JSON": {[]string{"--uuids", "-o", "json"}, [][2]string{{"pool", "x"}}, stepLimit},
		"a swap, in steps": {[]string{"--uuids"}, [][2]string{{"pool", "x"}, {"zone", "pool"}, {"x", "zone"}}, size{manyOps, anyBytes}},
		"by the audit log": {nil, [][2]string{{"pool", "x"}}, stepLimit},
	} {
		t.Run(name, func(t *testing.T) {
			store, file := clienttest.New(t), site+"- {name: other, aggregates: [zone]}\n"+hosts("site", 0, 30)
			mustApply(t, store.URL, file)
			save := func(flags ...string) string {
				out, err := execute(t, farmcmd.NewFarm(), store.URL, "", flags...)
				if err != nil {
					t.Fatal(err)
				}
				return out
			}
			old, want := save(c.flags...), save("--uuids")
			mustApply(t, store.URL, strings.ReplaceAll(file, "PGPU: 1", "PGPU: 2"))
			var changes []wire.Change
			for _, rename := range c.renames {
				changes = append(changes, renameAggregate(t, connect(t, store.URL), rename[0], rename[1])...)
			}
			store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/audit" || c.flags != nil { // the store has no audit log
					next.ServeHTTP(w, r)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				json.NewEncoder(w).Encode(wire.Audit{Records: []wire.AuditRecord{{Changes: changes}}})
			})
			limitSteps(t, c.limit)
			mustApply(t, store.URL, old, "--prune", "--yes")
			if got := save("--uuids"); got != want || !strings.Contains(want, "aggregate_uuids: {pool: ") {
				t.Errorf("got\n%swant, with the UUID of pool,\n%s", got, want)
			}
		})
	}
}

func renameAggregate(t *testing.T, c *client.Client, from, to string) (changes []wire.Change) {
	t.Helper()
	for a, err := range c.Aggregates(t.Context(), from) {
		if err != nil {
			t.Fatal(err)
		}
		result, err := c.NameAggregate(client.WithChanges(t.Context()), a.UUID, to)
		if err != nil {
			t.Fatal(err)
		}
		changes = result.Changes
	}
	return changes
}
