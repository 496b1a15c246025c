package propose

import (
	"crypto/sha256"
	"reflect"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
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

// Every allocation of every claim in a transaction must respect the reservations.
func TestClaimsInFindsAllClaims(t *testing.T) {
	claim := func(id byte, allocations int) tree.ConsumerClaim {
		return tree.ConsumerClaim{Consumer: tree.UUID{id}, Allocations: make([]tree.AllocationOf, allocations)}
	}
	got := claimsIn(tree.Txn{Ops: []tree.Op{
		tree.Claim{Consumers: []tree.ConsumerClaim{claim(1, 0), claim(2, 1)}}, tree.Release{}, tree.Claim{Consumers: []tree.ConsumerClaim{claim(3, 2)}},
	}})
	if want := []tree.ConsumerClaim{claim(2, 1), claim(3, 2)}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A leader without a queue cannot check reservations. It passes only a retry, which may be in the log already.
func TestOnlyRetryPassesWithoutQueue(t *testing.T) {
	pr := &Proposer{Config: Config{Replica: replayingReplica{}}}
	claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Allocations: make([]tree.AllocationOf, 1)}}}
	cmd := fsm.Command{RequestID: tree.UUID{0: 1, 6: 0x70, 8: 0x80}, Txn: tree.Txn{Ops: []tree.Op{claim}}}
	pr.admitted.put(sha256.Sum256([]byte("retry")), struct{}{})
	for encoded, want := range map[string]errs.Code{"retry": "", "new": errs.NoLeader} {
		if err := pr.checkReservations(t.Context(), cmd, []byte(encoded), false); errs.CodeIn(err) != want {
			t.Errorf("%s: got %v, want the code %q", encoded, err, want)
		}
	}
}

func TestRecentKeepsItsNewestEntries(t *testing.T) {
	var r recent[int, int]
	for i := range 2*maxRecent + 1 {
		r.put(i, i)
	}
	for key, want := range map[int]bool{0: false, maxRecent + 1: true, 2 * maxRecent: true} {
		if _, got := r.get(key); got != want {
			t.Errorf("entry %d is kept: %t, want %t", key, got, want)
		}
	}
}
