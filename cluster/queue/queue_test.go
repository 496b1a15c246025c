package queue

import (
	"errors"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// gpuClaim is a claim of the only GPU. The order of claims is tested with the scheduler.
type gpuClaim struct{ choice candidates.Choice }

func (c *gpuClaim) Choice() *candidates.Choice { return &c.choice }

func (c *gpuClaim) On(s *tree.State) (*tree.State, *tree.Error, error) {
	_, next, err := candidates.Choose(s, 1, &c.choice)
	if _, ok := errors.AsType[*candidates.NoRoom](err); ok {
		return nil, &tree.Error{Code: tree.CodeCapacityExceeded}, nil
	}
	return next, nil, err
}

func newClaim(n byte) *gpuClaim {
	return &gpuClaim{candidates.Choice{
		Request:   candidates.Request{Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "PGPU", Amount: 1}}}}},
		Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{n}, Project: "p"}},
	}}
}

func allEnd(*tree.State, tree.UUID) bool { return true }

func TestPlaces(t *testing.T) {
	state, _, err := tree.New().Apply(1, tree.Txn{Ops: []tree.Op{
		tree.CreateProvider{UUID: tree.UUID{9}, Name: "gpu"},
		tree.SetInventories{Provider: tree.ByName("gpu"), Inventories: []tree.InventoryOf{{Class: "PGPU", Inventory: tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}}},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1000, 0)
	q := New(now, allEnd)
	join := func(n byte) *Place {
		p, err := q.Join(Ticket{Since: tree.Time(n)}, newClaim(n), now)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	serve := func(when string, want *Place) {
		t.Helper()
		turns := q.Serve(state, 1, now)
		if want == nil {
			if len(turns) != 0 {
				t.Fatalf("%s: got the turns %+v, want none", when, turns)
			}
		} else if len(turns) != 1 || turns[0].Place != want {
			t.Fatalf("%s: got the turns %+v, want one for %+v", when, turns, want)
		}
	}
	second, first := join(2), join(1)
	serve("while clients return", nil)
	now = now.Add(GatherFor)
	q.Leave(first, now)
	serve("while the first client is between requests", nil)
	if w := q.Waiting(second); w.Ahead != 1 || w.Cause != ForRoom {
		t.Errorf("the second waits for %+v", w)
	}
	if join(1) != first {
		t.Fatal("a ticket led to another place")
	}
	if serve("once it is back", first); !first.Busy() {
		t.Error("a proposed claim is not busy")
	}
	q.Landed(first)
	q.Leave(first, now)
	now = now.Add(ForgetAfter + 1)
	serve("after it has left", second)
	if q.Remove(second); q.Len() != 0 {
		t.Errorf("%d claims still wait", q.Len())
	}
}

func TestFullQueueExpiresPlaces(t *testing.T) {
	now := time.Unix(1000, 0)
	q := New(now, allEnd)
	for i := range tree.Time(Max) {
		p, err := q.Join(Ticket{Since: i}, newClaim(1), now)
		if err != nil {
			t.Fatal(err)
		}
		q.Leave(p, now)
	}
	if _, err := q.Join(Ticket{Since: Max}, newClaim(1), now); !errors.Is(err, ErrFull) {
		t.Errorf("one too many: %v", err)
	}
	if _, err := q.Join(Ticket{Since: Max}, newClaim(1), now.Add(ForgetAfter+1)); err != nil {
		t.Errorf("after the others have left: %v", err)
	}
}
