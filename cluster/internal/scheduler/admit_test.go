package scheduler

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

// claimOf returns a claim of project p for one unit of a class of each provider.
func claimOf(consumer int, class string, providers ...string) tree.Claim {
	c := tree.ConsumerClaim{Consumer: num(consumer), Project: "p"}
	for _, name := range providers {
		c.Allocations = append(c.Allocations, tree.AllocationOf{Provider: tree.ByName(name), Class: class, Amount: 1})
	}
	return tree.Claim{Consumers: []tree.ConsumerClaim{c}}
}

// wantAdmit checks the code with which the last round rejects a transaction. It is 0 for none.
func (f *farm) wantAdmit(what string, want tree.Code, ops ...tree.Op) {
	f.t.Helper()
	var got tree.Code
	if rejected, _ := f.last.Admit(tree.Txn{Ops: ops}, false); rejected != nil {
		got = rejected.Code
	}
	if got != want {
		f.t.Errorf("%s: got the code %v, want %v", what, got, want)
	}
}

// A claim that names its providers must not get what the round has given away or reserved, or what a released job still uses.
func TestAdmitChecksEveryPartOfATransaction(t *testing.T) {
	inBothOrders(t, 2, 4, func(t *testing.T, f *farm) {
		f.occupied = []Occupied{
			{Amount: Amount{num(10_021), gpu, math.MaxInt64}, Since: f.at},
			{Amount: Amount{num(10_022), gpu, 1}, Since: f.at, Project: "q", User: "ann"},
			{Amount: Amount{num(10_023), gpu, math.MaxInt64}, Since: f.at},
		}
		f.join("running", 1, below(1))
		f.join("large", 4, below(1))
		f.want("who is served", f.serve(), "running")
		for card, want := range map[string]tree.Code{
			"m1-gpu0": tree.CodeForbidden, "m1-gpu3": tree.CodeForbidden, "m2-gpu1": 0, "m2-gpu2": tree.CodeForbidden, "m2-gpu3": 0,
		} {
			f.wantAdmit(card+" first", want, claimOf(7, gpu, card), claimOf(8, gpu, "m2-gpu0"))
			f.wantAdmit(card+" last", want, claimOf(8, gpu, "m2-gpu0"), claimOf(7, gpu, card))
			f.wantAdmit(card+" in one claim", want, claimOf(7, gpu, "m2-gpu0", card))
			if rejected, _ := f.last.Admit(tree.Txn{Ops: []tree.Op{claimOf(7, gpu, card)}}, true); rejected != nil {
				t.Errorf("%s, bypassing the queue: got the rejection %v, want none", card, rejected)
			}
		}
	})
}

func TestEveryExtensionOfATransactionIsChecked(t *testing.T) {
	inBothOrders(t, 1, 4, func(t *testing.T, f *farm) {
		f.join("long", 1, lasts(time.Hour))
		f.join("large", 4)
		f.join("first", 1, lasts(time.Minute))
		f.join("second", 1, lasts(time.Minute))
		f.want("who is served", f.serve(), "long first second")
		f.serve()
		end := func(job string, d time.Duration, lease uint32) tree.SetHold {
			return tree.SetHold{Consumer: f.consumer(job), For: d.Microseconds(), Lease: lease}
		}
		allowed := []tree.Op{tree.CreateProvider{UUID: num(9), Name: "new"}, end("long", 90*time.Minute, 30), end("first", 30*time.Minute, 30)}
		f.wantAdmit("extensions that delay nobody", 0, allowed...)
		for name, late := range map[string]tree.SetHold{
			"a late end": end("second", 2*time.Hour, 30), "a late end without a lease": end("second", 2*time.Hour, 0), "only a lease": end("second", 0, 30),
		} {
			for i := range len(allowed) + 1 {
				f.wantAdmit(name, tree.CodeCapacityExceeded, slices.Insert(slices.Clone(allowed), i, tree.Op(late))...)
			}
			if !ChangesBackfill(f.state, tree.Txn{Ops: []tree.Op{allowed[0], allowed[1], late, allowed[1]}}) {
				t.Errorf("%s: the transaction would not be checked, want a check", name)
			}
		}
		_, got := f.last.Admit(tree.Txn{Ops: []tree.Op{end("first", 3*time.Hour, 30), end("second", 2*time.Hour, 30)}}, false)
		if want := f.after(3 * time.Hour); got < want {
			t.Errorf("got the latest end %d, want at least %d", got, want)
		}
	})
}

// The reservation must be in force again for the claims that follow a backfill in the same round.
func TestReservationOutlastsBackfillInItsRound(t *testing.T) {
	inBothOrders(t, 1, 4, func(t *testing.T, f *farm) {
		f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 8)})
		f.join("long", 1, lasts(time.Hour))
		f.serve()
		f.join("large", 4)
		f.join("short", 1, lasts(time.Minute))
		f.join("endless", 1, also("VCPU", 1))
		f.want("who is served", f.serve(), "short")
	})
}

// Claims of locks need not wait for a new leader to rebuild its queue, so a GPU must not pass as a part of one.
func TestClaimWithAGPUIsNoLock(t *testing.T) {
	lock, card := claimOf(1, holdrule.LockClass, "lock"), claimOf(2, gpu, "card")
	both := tree.Claim{Consumers: slices.Concat(lock.Consumers, card.Consumers, lock.Consumers)}
	for name, test := range map[string]struct {
		ops  []tree.Op
		want bool
	}{
		"two locks":               {[]tree.Op{lock, tree.SetHold{Consumer: num(1), Lease: 30}, lock}, true},
		"a GPU between two locks": {[]tree.Op{lock, card, lock}, false},
		"a GPU in the same claim": {[]tree.Op{both}, false},
		"no claim":                {[]tree.Op{tree.SetHold{Consumer: num(1), Lease: 30}}, false},
	} {
		if got := ClaimsOnlyLocks(tree.Txn{Ops: test.ops}); got != test.want {
			t.Errorf("%s: ClaimsOnlyLocks() = %t, want %t", name, got, test.want)
		}
	}
	f := newFarm(t, 0, 0)
	for gpus, want := range []bool{true, false} {
		if got := NewClaim(&f.newClaim("", int64(gpus), also(holdrule.LockClass, 1)).choice).IsLock(); got != want {
			t.Errorf("a lock with %d GPUs: IsLock() = %t, want %t", gpus, got, want)
		}
	}
}

// A poll whose claim is the same as before is not evaluated again.
func TestClaimsThatDifferAreNotTheSame(t *testing.T) {
	f := newFarm(t, 0, 0)
	claim := func(options ...option) *Claim { return NewClaim(&f.newClaim("", 1, options...).choice) }
	if !claim().SameAs(claim()) {
		t.Error("two equal claims differ, want them to be the same")
	}
	for name, change := range map[string]option{
		"duration": lasts(time.Hour), "grace": grace(60), "lease": func(c *testClaim) { c.choice.Lease++ }, "project": project("q"),
		"user": by("ann"), "machine": below(1), "count": count(2), "trait": trait("CUSTOM_FAST"), "class": also("VCPU", 1),
		"level": func(c *testClaim) { c.choice.Level = "rack" }, "grouping": func(c *testClaim) { c.choice.Together = true },
		"login": func(c *testClaim) { c.choice.Details.Login = "ann" },
	} {
		if claim().SameAs(claim(change)) {
			t.Errorf("claims with another %s are the same, want them to differ", name)
		}
	}
}
