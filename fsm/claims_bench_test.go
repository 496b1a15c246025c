package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

const (
	busyProviders = 1000
	busyConsumers = 100_000
)

// busyClaim returns the n-th claim, for one of the given number of users. A new instance takes three
// classes of one provider, as in PUT /allocations.
func busyClaim(n, users int) tree.Txn {
	c := tree.ConsumerClaim{
		Consumer: scatteredUUID('c', n), Project: owner('o', n%users%1000), User: owner('u', n%users), Type: "INSTANCE",
	}
	provider := tree.ByUUID(scatteredUUID('p', n*7919%busyProviders))
	for _, class := range []string{"VCPU", "MEMORY_MB", "DISK_GB"} {
		c.Allocations = append(c.Allocations, tree.AllocationOf{Provider: provider, Class: class, Amount: 1})
	}
	return tree.Txn{
		Preconditions: []tree.Precondition{{Kind: tree.ConsumerAbsent, Consumer: c.Consumer}},
		Ops:           []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{c}}},
	}
}

// busy returns a machine with many consumers, on providers with ample capacity of three classes.
func busy(t testing.TB, users int) *testLog {
	t.Helper()
	j := newTestLog(t, nil)
	var inventories []tree.InventoryOf
	for _, class := range []string{"VCPU", "MEMORY_MB", "DISK_GB"} {
		i := inventory(class)
		i.Total, i.MaxUnit = 1<<31-1, 1<<31-1
		inventories = append(inventories, i)
	}
	traits := tree.StandardTraits()[100:120]
	var op tree.Populate
	for i := range busyProviders {
		op.Providers = append(op.Providers, tree.PopulateProvider{
			UUID: scatteredUUID('p', i), Name: fmt.Sprintf("compute-%04d", i), Inventories: &inventories, Traits: &traits,
		})
	}
	j.mustApply(op)
	for first := 0; first < busyConsumers; first += scaleBatch {
		var op tree.Claim
		for n := first; n < first+scaleBatch; n++ {
			claim, _ := busyClaim(n, users).Ops[0].(tree.Claim)
			op.Consumers = append(op.Consumers, claim.Consumers...)
		}
		j.mustApply(op)
	}
	return j
}

// busyRound is the number of claims after which the machine is reset, to keep its size constant.
const busyRound = 1 << 14

// BenchmarkApplyBusy varies the commands per entry, consumers per command, and number of users. Times
// are per consumer.
func BenchmarkApplyBusy(b *testing.B) {
	for _, users := range []int{5000, 1} {
		b.Run(fmt.Sprintf("users=%d", users), func(b *testing.B) { applyBusy(b, users) })
	}
}

func applyBusy(b *testing.B, users int) {
	j := busy(b, users)
	began := snapshot(b, j.m.View())
	for _, size := range []struct{ commands, consumers int }{{1, 1}, {16, 1}, {64, 1}, {1, 100}, {10, 100}} {
		b.Run(fmt.Sprintf("commands=%d,consumers=%d", size.commands, size.consumers), func(b *testing.B) {
			entries, together := [][]byte(nil), size.commands*size.consumers
			for i := 0; i+together <= busyRound; i += together {
				var commands [][]byte
				for n := i; n < i+together; n += size.consumers {
					txn := busyClaim(busyConsumers+n, users)
					claim, _ := txn.Ops[0].(tree.Claim)
					for more := n + 1; more < n+size.consumers; more++ {
						other := busyClaim(busyConsumers+more, users)
						one, _ := other.Ops[0].(tree.Claim)
						claim.Consumers = append(claim.Consumers, one.Consumers...)
						txn.Preconditions = append(txn.Preconditions, other.Preconditions...)
					}
					txn.Ops[0] = claim
					commands = append(commands, encoded(b, requestID(j.at+tree.Time(n)*100, n), txn))
				}
				entries = append(entries, EncodeBatch(j.at+tree.Time(i)*100, commands))
			}
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ { // b.Loop counts consumers
				if n%together > 0 {
					continue
				}
				at := n / together % len(entries)
				if at == 0 {
					b.StopTimer()
					if err := j.m.Restore(bytes.NewReader(began), tree.RunInline); err != nil {
						b.Fatal(err)
					}
					b.StartTimer()
				}
				results, err := j.m.Apply(j.index+1+uint64(at), entries[at])
				if err != nil {
					b.Fatal(err)
				}
				for _, r := range results {
					if r.Refused != nil {
						b.Fatalf("a command was rejected: %v", r.Refused)
					}
				}
			}
		})
	}
}
