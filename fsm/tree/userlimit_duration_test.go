package tree

import "testing"

// A user can't keep resources beyond the longest duration by moving them to another claim.
func TestLongestDurationCannotBeEvaded(t *testing.T) {
	const long, overdue, oldest, middle, twin, newest, colleagues, fresh = 110, 111, 112, 113, 114, 115, 116, 117
	ann := func(consumer int, cpus int64) Op { return claimAs("ml", "ann", consumer, cpus) }
	release := func(consumer int) Op { return Release{[]UUID{testUUID(consumer)}} }
	s := applyAt(t, sample(t).WithRules(RulesNewest), now, setInventories("numa1", inv("VCPU", 64)),
		ann(long, 2), holdFor(long, 1000), ann(overdue, 2), lease(overdue, 30), claimAs("ml", "bob", colleagues, 2), holdFor(colleagues, 1000))
	s = applyAt(t, s, now+71*second, SetUserLimit{"ann", DurationClass, 100}, ann(oldest, 2), holdFor(oldest, 90))
	s = applyAt(t, s, now+81*second, ann(middle, 2), holdFor(middle, 90), ann(twin, 2), holdFor(twin, 90))
	s = applyAt(t, s, now+91*second, ann(newest, 2), holdFor(newest, 90))
	try := func(txn Txn) Code {
		if _, e := applyAfter(t, s, 101, txn); e != nil {
			return e.Code
		}
		return 0
	}
	elsewhere := Claim{[]ConsumerClaim{{Consumer: testUUID(fresh), Allocations: []AllocationOf{alloc("numa0", "VCPU", 1)}}}}
	for name, c := range map[string]struct {
		ops  []Op
		want Code
	}{
		"to a new claim":                        {[]Op{release(oldest), ann(fresh, 2), holdFor(fresh, 60)}, CodeForbidden},
		"to a new claim with the same UUID":     {[]Op{release(oldest), ann(oldest, 2), holdFor(oldest, 60)}, CodeForbidden},
		"to a newer claim":                      {[]Op{ann(newest, 3), ann(oldest, 1)}, CodeForbidden},
		"from an older and then a newer claim":  {[]Op{release(oldest), release(newest), ann(middle, 3)}, CodeForbidden},
		"from a newer and then an older claim":  {[]Op{release(newest), release(oldest), ann(middle, 3)}, CodeForbidden},
		"to a newer and then an older claim":    {[]Op{release(middle), ann(newest, 3), ann(oldest, 3)}, CodeForbidden},
		"to a newer claim after a new provider": {[]Op{elsewhere, holdFor(fresh, 60), release(oldest), ann(newest, 3)}, CodeForbidden},
		"to an older claim":                     {[]Op{ann(newest, 1), ann(oldest, 3)}, 0},
		"between claims of the same age":        {[]Op{ann(twin, 1), ann(middle, 3)}, 0},
		"from a colleague's claim":              {[]Op{release(colleagues), ann(newest, 3)}, 0},
		"a new claim on another provider":       {[]Op{release(oldest), elsewhere, holdFor(fresh, 60)}, 0},
		"more for a claim with a later end":     {[]Op{ann(newest, 3), ann(long, 3), ann(middle, 3)}, CodeLimitExceeded},
		"more for a lease that is too old":      {[]Op{ann(overdue, 3)}, CodeLimitExceeded},
		"less for a claim with a later end":     {[]Op{ann(long, 1)}, 0},
		"one of three extensions is too long":   {[]Op{holdFor(oldest, 70), holdFor(middle, 81), holdFor(newest, 90)}, CodeLimitExceeded},
		"three extensions up to the limit":      {[]Op{holdFor(oldest, 70), holdFor(middle, 80), holdFor(newest, 90)}, 0},
		"a colleague's claim is extended":       {[]Op{holdFor(colleagues, 2000)}, 0},
		"a colleague's claim is taken over":     {[]Op{ann(colleagues, 2)}, CodeLimitExceeded},
	} {
		equal(t, name, try(Txn{Ops: c.ops, Caller: &Caller{User: "ann", Project: "ml", Action: WriteHolds}}), c.want)
	}
	bob, operator := &Caller{User: "bob", Project: "ml", Action: WriteHolds}, &Caller{User: "ann", Action: writeConsumers}
	equal(t, "an extension by a colleague", try(Txn{Ops: []Op{holdFor(oldest, 71)}, Caller: bob}), CodeLimitExceeded)
	equal(t, "a move by a user without a limit", try(Txn{Ops: []Op{release(colleagues), claimAs("", "", fresh, 2), holdFor(fresh, 60)}, Caller: bob}), 0)
	equal(t, "a move by an operator", try(Txn{Ops: []Op{release(oldest), ann(newest, 3), ann(long, 3)}, Caller: operator}), 0)
	equal(t, "an extension beyond the limits", try(Txn{[]Precondition{{Kind: BeyondLimits}}, []Op{holdFor(oldest, 71)}, operator}), 0)
}
