package tree

import (
	"fmt"
	"slices"
	"testing"
)

func TestClosedPoolsPickNoID(t *testing.T) {
	ann := addUser("ann", "user", 1)
	user := callerOf(ann, WriteOwnClaims)
	annsClaim := func(consumer int, a ...AllocationOf) []Op {
		return []Op{Claim{[]ConsumerClaim{{Consumer: testUUID(consumer), Allocations: a}}}, lease(consumer, 30)}
	}
	byHolder := []Precondition{{Kind: ConsumerHolder, Consumer: testUUID(9), Value: 7}}
	cpu := alloc("host", "VCPU", 1)
	open := mustApply(t, withPool(t, "1-9"), ann, create(1, "host", ""), setInventories("host", inv("VCPU", 9)), claimOp(1, fromPool(1)))
	for _, consumer := range []int{2, 3} {
		open, _ = applyChecked(t, open, Txn{Caller: user, Ops: annsClaim(consumer, fromPool(1))})
	}
	open = mustApply(t, open, EndHolds{[]EndedHold{{testUUID(3), open.Revision()}}})
	held := []Precondition{{Kind: ConsumerHeld, Consumer: testUUID(2), Project: "lab"}}
	closed := open.WithPoolsClosed(now)
	for name, c := range map[string]struct {
		txn  Txn
		want Code
	}{
		"a new claim":                 {Txn{Ops: []Op{claimOp(9, fromPool(1))}}, CodePoolsClosed},
		"one more id":                 {Txn{Ops: []Op{claimOp(1, fromPool(2))}}, CodePoolsClosed},
		"a reshape":                   {Txn{Ops: []Op{reshape(reshapeList(newInventories("host", inv("VCPU", 8))), consumerClaim(1, fromPool(2)))}}, CodePoolsClosed},
		"a later pool":                {Txn{Ops: []Op{setInventories("host", numberedInv("20-29")), claimOp(9, alloc("host", idClass, 1))}}, CodePoolsClosed},
		"no ids":                      {Txn{Ops: []Op{claimOp(9, cpu)}}, 0},
		"a claim keeps its id":        {Txn{Ops: []Op{claimOp(1, fromPool(1), cpu)}}, 0},
		"an operator names one":       {Txn{Ops: []Op{claimOp(9, fromPool(1, 5))}}, 0},
		"a user names one":            {Txn{Caller: user, Ops: annsClaim(9, fromPool(1, 5))}, CodePoolsClosed},
		"a user's claim keeps its id": {Txn{Caller: user, Preconditions: held, Ops: annsClaim(2, fromPool(1), cpu)}, 0},
		"a holder names one":          {Txn{Caller: user, Preconditions: byHolder, Ops: annsClaim(9, fromPool(1, 5))}, 0},
		"a holder names none":         {Txn{Caller: user, Preconditions: byHolder, Ops: annsClaim(9, fromPool(1))}, CodePoolsClosed},
		"a job resumes":               {Txn{Caller: user, Ops: []Op{Resume{testUUID(3)}}}, 0},
	} {
		_, got := applyChecked(t, closed, c.txn)
		equal(t, name, got, c.want)
		_, got = applyChecked(t, mustApply(t, closed, OpenPools{}), c.txn)
		equal(t, name+", after the opening", got, 0)
	}
}

func TestRestoreClosesOnlyAStateWithPools(t *testing.T) {
	without := sample(t)
	if got := without.WithPoolsClosed(now); got != without {
		t.Error("a state without pools has changed")
	}
	old := mustApply(t, New().WithRules(RulesIDs), create(500, "pool", ""), setInventories("pool", numberedInv("1-9")))
	closed := old.WithPoolsClosed(now)
	equal(t, "closed before and after", []bool{old.PoolsClosed(), closed.PoolsClosed()}, []bool{false, true})
	equal(t, "rules", closed.Rules(), RulesConditions)
	if err := closed.Check(); err != nil {
		t.Error(err)
	}
}

func TestChangesShowThePools(t *testing.T) {
	b := withPool(t, "1-9").WithPoolsClosed(now).Batch()
	for i, step := range []struct {
		op   Op
		want []Change
	}{
		{OpenPools{}, []Change{{Kind: ChangedPools, Before: "closed", After: "open"}}},
		{OpenPools{}, nil},
		{ClosePools{}, []Change{{Kind: ChangedPools, Before: "open", After: "closed"}}},
	} {
		if _, err := b.Apply(now, Txn{Ops: []Op{step.op}}, nil); err != nil {
			t.Fatal(err)
		}
		equal(t, fmt.Sprint("step ", i), slices.Collect(b.Touched().Changes()), step.want)
	}
}
