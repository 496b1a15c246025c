package memory

import (
	"encoding/binary"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// Each type of fsm/tree that implements Op must be named in treatmentOf.
func TestEveryOperationIsClassified(t *testing.T) {
	source, err := parser.ParseFile(token.NewFileSet(), "growth.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	classified := map[string]bool{}
	ast.Inspect(source, func(n ast.Node) bool {
		if name, ok := n.(*ast.SelectorExpr); ok {
			classified[name.Sel.Name] = true
		}
		f, isFunc := n.(*ast.FuncDecl)
		return !isFunc || f.Name.Name == "treatmentOf"
	})
	files, err := filepath.Glob("../../../fsm/tree/*.go")
	if err != nil {
		t.Fatal(err)
	}
	apply, found := regexp.MustCompile(`func \((?:\w+ )?\*?([A-Z]\w*)\) apply\(`), 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range apply.FindAllStringSubmatch(string(text), -1) {
			found++
			if !classified[match[1]] {
				t.Errorf("treatmentOf does not say whether tree.%s passes while memory is short", match[1])
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d operations, want at least 50", found)
	}
}

func uuidOf(i int) (id tree.UUID) {
	binary.BigEndian.PutUint32(id[:], uint32(i+1)) //nolint:gosec // small
	return id
}

func txnOf(ops ...tree.Op) tree.Txn { return tree.Txn{Ops: ops} }

func inventories(total int64, classes ...string) (all []tree.InventoryOf) {
	for _, class := range classes {
		all = append(all, tree.InventoryOf{Class: class, Total: total, MinUnit: 1, MaxUnit: total, StepSize: 1, Ratio: tree.One})
	}
	return all
}

var host = tree.ByName("host")

func claimOf(class string, consumers ...int) (op tree.Claim) {
	for _, i := range consumers {
		allocations := []tree.AllocationOf{{Provider: host, Class: class, Amount: 1}}
		op.Consumers = append(op.Consumers, tree.ConsumerClaim{Consumer: uuidOf(i), Project: "p", User: "u", Allocations: allocations})
	}
	return op
}

func leaseOf(i int) tree.Op { return tree.SetHold{Consumer: uuidOf(i), Lease: 30} }

func outcomeOf(id tree.JobID) tree.Op {
	return tree.EndJob{Job: tree.JobSpec{ID: id, Project: "p", User: "u"}, State: tree.JobCanceled}
}

func apply(t *testing.T, s *tree.State, ops ...tree.Op) *tree.State {
	t.Helper()
	next, _, err := s.Apply(1, txnOf(ops...), nil)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// newState returns a host with two aggregates and the permanent claim 0.
func newState(t *testing.T) *tree.State {
	return apply(t, tree.New(), tree.CreateResourceClass{Class: "CUSTOM_LOCK"}, tree.CreateProvider{UUID: uuidOf(0), Name: host.Name},
		tree.SetInventories{Provider: host, Inventories: inventories(1<<20, "VCPU", "CUSTOM_LOCK")},
		tree.ChangeAggregates{Provider: host, Aggregates: []tree.UUID{{1}, {2}}}, claimOf("VCPU", 0))
}

func TestExempt(t *testing.T) {
	s, provider := newState(t), tree.CreateProvider{UUID: uuidOf(1), Name: "new"}
	nameOf := func(i int) tree.Op { return tree.SetName{Of: tree.OfConsumer, UUID: uuidOf(i), Name: "name"} }
	release := tree.Release{Consumers: []tree.UUID{uuidOf(0)}}
	for want, cases := range map[bool]map[string]tree.Txn{
		true: {
			"a release":             txnOf(release),
			"a claim of nothing":    txnOf(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: uuidOf(0)}}}),
			"a changed claim":       txnOf(claimOf("CUSTOM_LOCK", 0)),
			"a cordon":              txnOf(tree.CordonProvider{Provider: host, Reason: "repair"}),
			"fewer aggregates":      txnOf(tree.ChangeAggregates{Provider: host, Aggregates: []tree.UUID{{1}}}),
			"other totals":          txnOf(tree.SetInventories{Provider: host, Inventories: inventories(5, "VCPU", "CUSTOM_LOCK")}),
			"an existing class":     txnOf(tree.CreateResourceClass{Class: "CUSTOM_LOCK"}),
			"an existing provider":  txnOf(tree.CreateProvider{UUID: uuidOf(1), Name: host.Name}),
			"a single leased claim": txnOf(claimOf("VCPU", 1), leaseOf(1), nameOf(1)),
			"an outcome":            txnOf(outcomeOf(1)),
		},
		false: {
			"a provider":                txnOf(provider),
			"a provider with a release": txnOf(release, provider),
			"a trait":                   txnOf(tree.CreateTrait{Trait: "CUSTOM_A"}),
			"a class":                   txnOf(tree.CreateResourceClass{Class: "CUSTOM_A"}),
			"a standard name":           txnOf(tree.AddStandardNames{Traits: []string{"HW_NEWER"}}),
			"a provider's trait":        txnOf(tree.ChangeTraits{Provider: host, Traits: []string{"HW_CPU_X86_AVX"}}),
			"an aggregate":              txnOf(tree.ChangeAggregates{Mode: tree.Add, Provider: host, Aggregates: []tree.UUID{{3}}}),
			"a device":                  txnOf(tree.ChangeResources{Provider: host, Devices: []tree.Device{{Class: "PGPU", Identifier: "0"}}}),
			"an inventory":              txnOf(tree.PutInventories{Provider: host, Inventories: inventories(1, "DISK_GB")}),
			"a name":                    txnOf(nameOf(0)),
			"details":                   txnOf(tree.SetDetails{Consumer: uuidOf(0), Host: "a"}),
			"a job":                     txnOf(tree.SubmitJob{Job: tree.JobSpec{ID: 1}}),
			"a permanent claim":         txnOf(claimOf("VCPU", 1)),
			"a timed claim":             txnOf(claimOf("VCPU", 1), tree.SetHold{Consumer: uuidOf(1), For: 60e6}),
			"two leased claims":         txnOf(claimOf("VCPU", 1, 2), leaseOf(1), leaseOf(2)),
			"a lease with a provider":   txnOf(claimOf("VCPU", 1), leaseOf(1), provider),
			"a lease with another name": txnOf(claimOf("VCPU", 1), leaseOf(1), nameOf(0)),
		},
	} {
		for name, txn := range cases {
			if got := new(Guard).Exempt(s, 2, txn); got != want {
				t.Errorf("%s: Exempt() = %v, want %v", name, got, want)
			}
		}
	}
}

// A submitted job that has its claim can start on a machine with a longer name.
func TestHandOverWithLongerDetails(t *testing.T) {
	s := apply(t, newState(t).WithRules(tree.RulesHolders), claimOf("VCPU", 1), leaseOf(1))
	handOver := tree.HandOver{Consumer: uuidOf(1), From: s.HolderOf(uuidOf(1)), To: 1 << 40}
	for consumer, want := range []bool{false, true} {
		txn := txnOf(handOver, tree.SetDetails{Consumer: uuidOf(consumer), Host: "machine"})
		apply(t, s, txn.Ops...) // a rejected transaction would pass in any case
		if got := new(Guard).Exempt(s, 2, txn); got != want {
			t.Errorf("with the details of consumer %d: Exempt() = %v, want %v", consumer, got, want)
		}
	}
}

// The allowances count from the start of a shortage, and other claims can't use up that of locks.
func TestAllowances(t *testing.T) {
	s, g, next := newState(t), new(Guard), 1
	add := func(n int) {
		var consumers []int
		for range n {
			consumers = append(consumers, next)
			next++
		}
		s = apply(t, s, claimOf("VCPU", consumers...))
	}
	check := func(wantLease, wantLock bool) {
		t.Helper()
		lease := g.Exempt(s, 2, txnOf(claimOf("VCPU", next), leaseOf(next)))
		lock := g.Exempt(s, 2, txnOf(claimOf("CUSTOM_LOCK", next), leaseOf(next)))
		if lease != wantLease || lock != wantLock {
			t.Errorf("with %d consumers, a lease passes: %v, and a lock: %v; want %v and %v", next, lease, lock, wantLease, wantLock)
		}
	}
	add(maxLeases)
	check(true, true)
	add(maxLeases - 1)
	check(true, true)
	add(1)
	check(false, true)
	add(maxLocks)
	check(false, false)

	var outcomes []tree.Op
	for id := range tree.JobID(maxOutcomes) {
		outcomes = append(outcomes, outcomeOf(id+1))
	}
	s = apply(t, s, outcomes...)
	if g.Exempt(s, 2, txnOf(outcomeOf(maxOutcomes+1))) {
		t.Error("the outcome of an unknown job passes beyond the allowance")
	}
	claimed := tree.EndJob{Job: tree.JobSpec{ID: maxOutcomes + 1}, Consumer: uuidOf(0)}
	if !g.Exempt(s, 2, txnOf(outcomeOf(1), claimed)) {
		t.Error("the outcomes of jobs with a record or a claim are refused")
	}
}

// A few leased claims could otherwise take a thousand ids each.
func TestIDsCountAsGrowth(t *testing.T) {
	const class = "IPV4_ADDRESS"
	pool := inventories(1<<20, class)
	pool[0].IDs, _ = idset.ParseRanges("1-1048576")
	claimIDs := func(consumer int, amount int64) tree.Op {
		op := claimOf(class, consumer)
		op.Consumers[0].Allocations[0].Amount = amount
		return op
	}
	s, g := apply(t, newState(t), tree.PutInventories{Provider: host, Inventories: pool}, claimIDs(1, 2)), new(Guard)
	for amount, want := range map[int64]bool{1: true, 2: true, 3: false} {
		if got := g.Exempt(s, 2, txnOf(claimIDs(1, amount))); got != want {
			t.Errorf("from 2 ids to %d: Exempt() = %v, want %v", amount, got, want)
		}
	}
	leases := 0
	for ; leases < 100 && g.Exempt(s, 2, txnOf(claimIDs(2+leases, 1000), leaseOf(2+leases))); leases++ {
		s = apply(t, s, claimIDs(2+leases, 1000))
	}
	if want := maxLeasedIDs/1000 + 1; leases != want {
		t.Errorf("%d leased claims of 1000 ids have passed, want %d", leases, want)
	}
}

func TestConditionsCountAsGrowth(t *testing.T) {
	claim := func(consumer int, conditions string, classes ...string) tree.Op {
		op := claimOf(classes[0], consumer)
		op.Consumers[0].Allocations = nil
		for _, class := range classes {
			op.Consumers[0].Allocations = append(op.Consumers[0].Allocations, tree.AllocationOf{Provider: host, Class: class, Amount: 1, Conditions: conditions})
		}
		return op
	}
	long := "group=" + strings.Repeat("x", maxLeasedConditionBytes/2)
	s := apply(t, newState(t).WithRules(tree.RulesConditions), claim(1, "group=ab", "VCPU"))
	for name, c := range map[string]struct {
		txn  tree.Txn
		want bool
	}{
		"inherited conditions":   {txnOf(claim(1, "", "VCPU")), true},
		"shorter ones":           {txnOf(claim(1, "group=a", "VCPU")), true},
		"longer ones":            {txnOf(claim(1, "group=abc", "VCPU")), false},
		"a lease with some":      {txnOf(claim(2, long, "VCPU"), leaseOf(2)), true},
		"a lease with very many": {txnOf(claim(2, long, "VCPU", "CUSTOM_LOCK"), leaseOf(2)), false},
	} {
		if got := new(Guard).Exempt(s, 2, c.txn); got != c.want {
			t.Errorf("%s: Exempt() = %v, want %v", name, got, c.want)
		}
	}
}

// Giving something up adds a leftover, and cleaning one of its ids adds a claim. Both pass when no allowance is left.
func TestThingsComeBackDuringAShortage(t *testing.T) {
	cleaned := inventories(4, "VCPU")
	cleaned[0].AfterUse = "clean"
	used := apply(t, newState(t).WithRules(tree.RulesNewest), tree.PutInventories{Provider: host, Inventories: cleaned})
	drop := claimOf("CUSTOM_LOCK", 0)
	dirty, cleaning := apply(t, used, drop), claimOf("VCPU", 1)
	for c := range dirty.Consumers(tree.UUID{}) {
		if c.IsLeftover() {
			cleaning.Consumers = append(cleaning.Consumers, tree.ConsumerClaim{Consumer: c.UUID()})
		}
	}
	g := new(Guard)
	g.baseline.Store(&counts{consumers: -maxLeases})
	details := tree.SetDetails{Consumer: uuidOf(1), Command: strings.Repeat("x", tree.MaxDetailBytes)}
	apply(t, dirty, cleaning, leaseOf(1), details) // a rejected transaction would pass in any case
	got := []bool{g.Exempt(used, 2, txnOf(drop)), g.Exempt(dirty, 2, txnOf(cleaning, leaseOf(1), details)), g.Exempt(dirty, 2, txnOf(claimOf("VCPU", 1), leaseOf(1)))}
	if want := []bool{true, true, false}; !slices.Equal(got, want) {
		t.Errorf("a drop, a cleaning and a new lease: got Exempt() = %v, want %v", got, want)
	}
}
