package propose

import (
	"crypto/sha256"
	"reflect"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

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
	pr := &Proposer{Replica: replayingReplica{}}
	claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Allocations: make([]tree.AllocationOf, 1)}}}
	cmd := fsm.Command{RequestID: tree.UUID{0: 1, 6: 0x70, 8: 0x80}, Txn: tree.Txn{Ops: []tree.Op{claim}}}
	pr.admitted.put(sha256.Sum256([]byte("retry")), struct{}{})
	for encoded, want := range map[string]errs.Code{"retry": "", "new": errs.NoLeader} {
		if err := pr.checkReservations(t.Context(), cmd, []byte(encoded), &source{logged: fsm.Origin{Action: tree.WriteOwnClaims}}); errs.CodeIn(err) != want {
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
