package propose

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// An expired lease lets its holder pass the queue, but does not restart their longest duration.
func TestReclaimKeepsLongestDuration(t *testing.T) {
	const second, start = tree.Time(1e6), tree.Time(1e15)
	s, _, err := tree.New().Apply(start, tree.Txn{Ops: []tree.Op{tree.SetUserLimit{User: "bob", Class: tree.DurationClass, Amount: 100}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		user         string
		amount       int64
		started, now tree.Time
		want         bool
	}{
		"no limit":         {"ann", 1, 0, start + 500*second, true},
		"more than before": {"ann", 2, 0, start + 60*second, false},
		"hours later":      {"ann", 1, 0, start + 7200*second, false},
		"the same start":   {"bob", 1, start, start + 60*second, true},
		"no start":         {"bob", 1, 0, start + 60*second, false},
		"a later start":    {"bob", 1, start + second, start + 60*second, false},
		"beyond the limit": {"bob", 1, start, start + 101*second, false},
	} {
		held := tree.AllocationOf{Provider: tree.ByUUID(tree.UUID{1}), Class: "PGPU", Amount: 1}
		lease := expiredLease{start: start, end: start + 50*second, user: c.user, allocations: []tree.AllocationOf{held}}
		held.Amount = c.amount
		claim := tree.ConsumerClaim{Consumer: tree.UUID{2}, User: c.user, Allocations: []tree.AllocationOf{held}}
		txn := tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetDetails{Consumer: claim.Consumer, Started: c.started}}}
		if got := lease.continuedBy(s, c.now, txn, &claim); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
