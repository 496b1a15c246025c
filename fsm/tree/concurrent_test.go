package tree

import (
	"fmt"
	"sync"
	"testing"
)

// TestConcurrentUse reads and applies to one state from many goroutines, for the race detector.
func TestConcurrentUse(t *testing.T) {
	s := sample(t)
	ops := []Op{
		populate(nodeByUUID(1, "host", ""), nodeByUUID(2, "numa0", "host"), nodeByUUID(4, "nic", "numa0"), nodeByName(11, "y", "host")),
		claimOp(guest, alloc("numa0", "VCPU", 1)),
		claimOp(absent, alloc("storage", "DISK_GB", 20)),
		ChangeTraits{Add, ByName("storage"), []string{"CUSTOM_FREE"}},
		ChangeAggregates{Mode: Add, Provider: ByName("nic"), Aggregates: []UUID{testUUID(201)}},
		devices(Add, "nic", Device{"VGPU", "a", ""}),
		CreateTrait{"CUSTOM_X"}, RenameResourceClass{"CUSTOM_FREE", "CUSTOM_X"},
		RemoveTrait{"CUSTOM_X"}, MoveProvider{ByName("numa0"), ByName("storage")},
	}
	before, text := dump(s), content(s)
	trees := len(mustApply(t, s, create(99, "alone", "")).TreesWith([]ClassAmount{{0, 1}}))
	want := dump(mustApply(t, s, ops...))
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Add(2)
		go func() { // a writer, which continues from its own result
			defer wg.Done()
			for range 20 {
				next, _, err := s.Apply(now, Txn{Ops: ops}, nil)
				if err != nil {
					t.Errorf("the first Apply() failed: %v", err)
					return
				}
				if dump(next) != want {
					t.Error("two writers from one state got different ones")
				}
				third, _, err := next.Apply(now, Txn{Ops: []Op{create(100+i, fmt.Sprint("n", i), "host"), Release{[]UUID{testUUID(guest)}}}}, nil)
				if err != nil || third.Check() != nil {
					t.Errorf("the second Apply() returned error %v or an invalid state; want a valid state", err)
				}
				if dump(next) != want {
					t.Error("a state changed")
				}
			}
		}()
		go func() { // a reader
			defer wg.Done()
			for range 20 {
				if dump(s) != before || content(s) != text {
					t.Error("a reader saw a change")
				}
				if with := s.TreesWith([]ClassAmount{{0, 1}}); len(with) != trees {
					t.Errorf("TreesWith() found %d trees, want %d", len(with), trees)
				}
				if err := s.Check(); err != nil {
					t.Errorf("Check() during writes = %v, want nil", err)
				}
				if _, _, err := s.Apply(now, Txn{Ops: []Op{create(9, "x", "host"), RemoveProvider{ByName("host"), true}}}, nil); err == nil {
					t.Error("a refusal was expected")
				}
			}
		}()
	}
	wg.Wait()
}
