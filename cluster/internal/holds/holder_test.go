package holds

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestRenewalOfAnotherHolderIsGone(t *testing.T) {
	inventory := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	s, _, err := tree.New().WithRules(tree.RulesHolders).Apply(1, tree.Txn{Ops: []tree.Op{
		tree.CreateProvider{UUID: id(1), Name: "host"},
		tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{{Class: "VCPU", Inventory: inventory}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: id(2), Allocations: []tree.AllocationOf{{Provider: tree.ByName("host"), Class: "VCPU", Amount: 1}}}}},
		tree.SetHold{Consumer: id(2), Lease: 30},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	view, term := &fsm.View{Tree: s}, newTerm(t.Context())
	own, other := Lease{id(2), s.HolderOf(id(2))}, Lease{id(2), 77}
	if gone := term.renew(view, []Lease{other}); len(gone) != 1 || len(term.leases) != 0 {
		t.Errorf("another holder: got %v gone and %v renewed, want it gone and none renewed", gone, term.leases)
	}
	if gone := term.renew(view, []Lease{own, other, {Consumer: id(2)}}); !slices.Equal(gone, []Lease{other}) {
		t.Errorf("got %v gone, want %v", gone, other)
	}
}

func TestKeepalivesRoundTrip(t *testing.T) {
	beats := []Beat{{id(3), 60}}
	for size, s := range map[int]keepalives{
		4 + 2*idSize + beatSize:              {[]Lease{{Consumer: id(1)}, {Consumer: id(2)}}, beats}, // as older leaders read it
		4 + 2*(idSize+holderSize) + beatSize: {[]Lease{{Consumer: id(1)}, {id(2), 7}}, beats},
	} {
		b := s.encode()
		if got, err := decodeKeepalives(b); err != nil || len(b) != size || !reflect.DeepEqual(got, s) {
			t.Errorf("got %v, %v from %d bytes; want %v from %d", got, err, len(b), s, size)
		}
	}
}

// A holder that is told of another's loss would stop its job.
func TestCallersOfOneBatchGetTheirOwnResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former, present, lost := Lease{id(1), 5}, Lease{id(1), 6}, Lease{Consumer: id(2)}
		q := queue{send: func(_ context.Context, s keepalives) (batchResult, error) {
			time.Sleep(time.Millisecond) // so that the later callers share a batch
			return batchResult{gone: slices.DeleteFunc(slices.Clone(s.leases), func(l Lease) bool { return l == present })}, nil
		}}
		var callers sync.WaitGroup
		for _, c := range []struct {
			leases []Lease
			want   []tree.UUID
		}{{nil, nil}, {[]Lease{former, lost}, []tree.UUID{id(1), id(2)}}, {[]Lease{present}, nil}, {[]Lease{present, lost}, []tree.UUID{id(2)}}} {
			callers.Go(func() {
				if got, err := q.submit(t.Context(), keepalives{leases: c.leases}); !slices.Equal(got.Gone, c.want) || err != nil {
					t.Errorf("%v: got %v gone, %v; want %v", c.leases, got.Gone, err, c.want)
				}
			})
			synctest.Wait()
		}
		callers.Wait()
	})
}

func TestExpiriesBeyondOneEntryAreAllWritten(t *testing.T) {
	var want, got []tree.EndedHold
	for n := range 2*maxClaimsPerEntry + 1 {
		want = append(want, tree.EndedHold{Consumer: id(n), Revision: 1})
	}
	entries := 0
	k := New(Config{Write: func(op tree.Op) error {
		end, _ := op.(tree.EndHolds)
		got, entries = append(got, end.Holds...), entries+1
		return nil
	}})
	k.releaseExpired(t.Context(), expired{holds: want})
	if !slices.Equal(got, want) || entries != 3 {
		t.Errorf("got %d expiries in %d entries, want each of %d once, in 3 entries", len(got), entries, len(want))
	}
}

// cannedLeader is a node whose calls to the leader all have the same result.
type cannedLeader struct {
	*node
	resp []byte
	err  error
}

func (n cannedLeader) Call(context.Context, string, peer.Verb, []byte) ([]byte, error) {
	return n.resp, n.err
}

// A holder must not take any of these for a renewal.
func TestUnusableResponseRenewsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		w.leader = w.join("a")
		b := w.join("b")
		for want, leader := range map[errs.Code]cannedLeader{
			errs.NoLeader: {b, nil, &peer.Error{Code: peer.CodeNotLeader}},
			errs.Internal: {b, make([]byte, 7), nil}, errs.Invalid: {b, make([]byte, 8+idSize-1), nil},
		} {
			b.Others = leader
			if _, err := b.sendToLeader(t.Context(), keepalives{leases: []Lease{{Consumer: id(1)}}}); errs.CodeIn(err) != want {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	})
}
