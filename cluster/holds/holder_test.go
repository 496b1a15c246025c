package holds

import (
	"reflect"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestRenewalOfAnotherHolderIsGone(t *testing.T) {
	inventory := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	s, _, err := tree.New().WithRules(tree.RulesSixth).Apply(1, tree.Txn{Ops: []tree.Op{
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
