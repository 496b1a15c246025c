package fsm

import (
	"bytes"
	"runtime"
	"testing"
	"unsafe"

	"github.com/treenode/treenode/fsm/tree"
)

// Decoded commands share equal strings. If a restored state did not, a node that is nearly full could not restart.
func TestRestoredDetailsShareStrings(t *testing.T) {
	host := tree.ByName("host")
	cpus := tree.InventoryOf{Class: "VCPU", Total: 2, MinUnit: 1, MaxUnit: 2, StepSize: 1, Ratio: tree.One}
	ops := []tree.Op{tree.CreateProvider{UUID: tree.UUID{9}, Name: host.Name}, tree.SetInventories{Provider: host, Inventories: []tree.InventoryOf{cpus}}}
	for _, id := range []tree.UUID{{1}, {2}} {
		claim := tree.ConsumerClaim{Consumer: id, Project: "p", User: "u", Allocations: []tree.AllocationOf{{Provider: host, Class: "VCPU", Amount: 1}}}
		ops = append(ops, tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetDetails{Consumer: id, Command: "train"})
	}
	state, _, err := tree.New().Apply(1, tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if err := (&View{Tree: state}).WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadSnapshot(&snapshot, tree.RunInline)
	if err != nil {
		t.Fatal(err)
	}
	copies := map[*byte]bool{}
	for details := range restored.Tree.DetailsRecords() {
		copies[unsafe.StringData(details.Command)] = true //nolint:gosec // only the address is used
	}
	if len(copies) != 1 {
		t.Errorf("the restored state has %d copies of the command, want 1", len(copies))
	}
}

// A list that grew by appending would exist twice while it is copied, and a node that is nearly full could not restart.
func TestRestoringAggregatesAllocatesLittle(t *testing.T) {
	const providers, each, maxBytesEach = 50, 1000, 150
	var ops []tree.Op
	for i := range providers {
		id, aggregates := tree.UUID{1, byte(i)}, make([]tree.UUID, each)
		for j := range aggregates {
			aggregates[j] = tree.UUID{2, byte(i), byte(j >> 8), byte(j)}
		}
		ops = append(ops, tree.CreateProvider{UUID: id, Name: id.String()}, tree.ChangeAggregates{Mode: tree.Add, Provider: tree.ByUUID(id), Aggregates: aggregates})
	}
	state, _, err := tree.New().Apply(1, tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if err := (&View{Tree: state}).WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := ReadSnapshot(&snapshot, tree.RunInline); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / (providers * each); got > maxBytesEach {
		t.Errorf("restoring allocates %d bytes for each aggregate, want at most %d", got, maxBytesEach)
	}
}
