package scheduler

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// newCPUFarm has two machines with a GPU and eight CPUs each, and two locks, which are providers 3 and 4.
func newCPUFarm(t *testing.T) *farm {
	f := newFarm(t, 2, 1)
	f.apply(tree.CreateResourceClass{Class: holdrule.LockClass})
	for m := 1; m <= 2; m++ {
		lock := tree.CreateProvider{UUID: num(2 + m), Name: strings.Repeat("l", m)}
		f.apply(tree.SetInventories{Provider: tree.ByUUID(num(m)), Inventories: inventory("VCPU", 8)},
			lock, tree.SetInventories{Provider: tree.ByUUID(lock.UUID), Inventories: inventory(holdrule.LockClass, 1)})
	}
	return f
}

// serveUncontested makes the claims that need no round, and returns their names. Their entries stay, as those of proposals do.
func (f *farm) serveUncontested() string {
	f.decided = nil
	f.scheduler.ServeUncontested(f.input(), f)
	var names []string
	for _, e := range f.decided {
		f.apply(f.claims[e].ops...)
		e.Skip = true
		names = append(names, f.claims[e].name)
	}
	return strings.Join(names, " ")
}

func TestServeUncontested(t *testing.T) {
	cpus, lock := also("VCPU", 8), also(holdrule.LockClass, 1)
	for _, c := range []struct {
		name, want string
		prepare    func(f *farm)
	}{
		{"while they fit", "a b", func(f *farm) {
			for _, name := range []string{"a", "b", "c"} {
				f.join(name, 0, cpus)
			}
		}},
		{"not the classes of a claim for GPUs", "lock", func(f *farm) {
			f.join("job", 1, cpus)
			f.join("cpus", 0, cpus)
			f.join("lock", 0, lock, below(3))
		}},
		{"not an occupied class", "", func(f *farm) {
			f.occupied = []Occupied{{Amount: Amount{num(1), "VCPU", 8}, Since: f.at}}
			f.join("a", 0, cpus, below(1))
		}},
		{"a free lock behind a held one", "free", func(f *farm) {
			f.join("holder", 0, lock, below(3))
			f.serve()
			f.join("held", 0, lock, below(3))
			f.join("free", 0, lock, below(4))
		}},
		{"a person's other claims before submitted jobs", "terminal", func(f *farm) {
			f.fair = true
			f.join("background", 0, cpus, below(1), by("ann"), submitted)
			f.join("terminal", 0, cpus, below(1), by("ann"))
		}},
		{"not above the longest duration", "", func(f *farm) {
			f.apply(tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 3600})
			f.join("a", 0, cpus, by("ann"), lasts(2*time.Hour), submitted)
		}},
	} {
		f := newCPUFarm(t)
		c.prepare(f)
		f.want(c.name, f.serveUncontested(), c.want)
	}
}

func TestEntryInheritsNoPlanFromAnUncontestedOne(t *testing.T) {
	f := newCPUFarm(t)
	f.join("short", 0, also("VCPU", 8), below(1), lasts(time.Minute))
	f.join("half", 0, also("VCPU", 4), below(2))
	f.join("first", 0, also("VCPU", 8))
	f.join("second", 0, also("VCPU", 8))
	f.want("at the start", f.serve(), "short half")
	f.release("short")
	f.want("after the release", f.serveUncontested(), "first")
	f.join("small", 0, also("VCPU", 4))
	f.want("while the second machine is reserved", f.serve(), "")
}

func TestClassIsContestedWhileAnEntryRequestsIt(t *testing.T) {
	f := newCPUFarm(t)
	claim := tree.ConsumerClaim{Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(num(1)), Class: "VCPU", Amount: 1}}}
	txn := tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{claim}}}}
	f.join("gpu", 1)
	e := f.join("both", 1, also("VCPU", 1))
	before := f.scheduler.Contests(txn)
	f.scheduler.Remove(e)
	if after := f.scheduler.Contests(txn); !before || after {
		t.Errorf("got %t with an entry for CPUs and %t without, want true and false", before, after)
	}
}

// Two farms have the same history. Before each round, one of them asks which entries need none.
func TestRoundAcceptsUncontestedEntriesToo(t *testing.T) {
	t.Parallel()
	first, accepted := testseed.Get(t), 0
	for seed := first; seed < first+40; seed++ {
		asked, plain := newHistory(t, seed), newHistory(t, seed)
		for _, h := range []*history{asked, plain} {
			h.shapes = append(h.shapes[:2], []option{also(licence, 1)}, []option{also(licence, 2)}, []option{also("VCPU", 5)},
				[]option{also("VCPU", 2), submitted}, []option{also("VCPU", 8), also(licence, 1)})
			h.apply(tree.SetUserLimit{User: "ann", Class: "VCPU", Amount: 8}, tree.SetLimit{Project: "p0", Class: "VCPU", Amount: 12})
		}
		for step := range 40 {
			for range 3 {
				asked.step()
				plain.step()
			}
			asked.decided = nil
			asked.scheduler.ServeUncontested(asked.input(), asked)
			early := asked.decided
			if got, want := asked.decisions(), plain.decisions(); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: got %q, want %q as with rounds alone", seed, step, got, want)
			}
			for _, e := range early {
				if c := asked.claims[e]; c.rejected || !slices.Contains(asked.decided, e) {
					t.Fatalf("seed %d, step %d: got claim %s without a round, want only claims that the round accepts", seed, step, c.name)
				}
			}
			accepted += len(early)
		}
	}
	if accepted == 0 {
		t.Error("got no claim without a round, want some")
	}
}
