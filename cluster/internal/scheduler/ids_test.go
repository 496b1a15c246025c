package scheduler

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func TestClaimForTooManyIDsDoesNotWait(t *testing.T) {
	const class, size = "IPV4_ADDRESS", 20_000
	for _, c := range []struct {
		name      string
		amount    int64
		consumers int
		counted   bool // another pool of the class has no ids
		want      string
	}{
		{"too many for a consumer", 1001, 1, false, "-claim"},
		{"the most for a consumer", 1000, 1, false, ""},
		{"too many for a transaction", 1000, 11, false, "-claim"},
		{"the most for a transaction", 1000, 10, false, ""},
		{"a pool without ids may serve it", 1001, 1, true, ""},
	} {
		f := newFarm(t, 2, 0)
		pool := inventory(class, size)
		if c.counted {
			f.apply(tree.SetInventories{Provider: tree.ByName("m2"), Inventories: pool},
				tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: num(99), Allocations: []tree.AllocationOf{{Provider: tree.ByName("m2"), Class: class, Amount: size}}}}})
		}
		pool[0].IDs = idset.Ranges(idset.ListOf([]idset.ID{{Lo: 1}, {Lo: size}}))
		f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: pool})
		for i := range size / 1000 {
			f.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: num(100 + i), Allocations: []tree.AllocationOf{{Provider: tree.ByName("m1"), Class: class, Amount: 1000}}}}})
		}
		e := f.join("claim", 0, also(class, c.amount), count(c.consumers))
		if rejected := tooManyIDs(f.state, e.claim); c.want != "" && (rejected == nil || rejected.Code != tree.CodeAmountInvalid) {
			t.Errorf("%s: got the rejection %v, want %s", c.name, rejected, tree.CodeAmountInvalid)
		}
		f.want(c.name, f.serve(), c.want)
	}
}

// The pools may stay closed for hours, so a claim that needs an id must keep no GPU idle meanwhile.
func TestClaimsWaitInOrderWhileThePoolsAreClosed(t *testing.T) {
	const class = "IPV4_ADDRESS"
	for name, where := range map[string]option{"on one machine": below(1), "anywhere": func(*testClaim) {}} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 1, 2)
			pool := inventory(class, 9)
			pool[0].IDs = idset.Ranges(idset.ListOf([]idset.ID{{Lo: 1}, {Lo: 9}}))
			f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: pool}, tree.ClosePools{})
			f.join("running", 1)
			wide := f.join("wide", 2, also(class, 1), where)
			narrow := f.join("narrow", 1, also(class, 1), where)
			f.want("while the pools are closed", f.serve(), "running")
			for _, e := range []*Entry{wide, narrow} {
				if got := f.status(e); !got.PoolsClosed || got.Start != 0 {
					t.Errorf("got %+v, want a wait for the pools, without an expected start", got)
				}
			}
			f.join("without ids", 1)
			f.want("a later claim", f.serve(), "without ids")
			f.release("without ids")
			f.want("with a free GPU", f.serve(), "")

			f.apply(tree.OpenPools{})
			f.want("while the first claim waits for a GPU", f.serve(), "")
			if got := f.status(wide); got.PoolsClosed {
				t.Errorf("got %+v after the opening, want a wait for room", got)
			}
			f.release("running")
			f.want("on an idle machine", f.serve(), "wide")
			f.release("wide")
			f.want("afterwards", f.serve(), "narrow")
		})
	}
}
