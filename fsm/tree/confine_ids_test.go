package tree

import "testing"

func TestHolderGetsItsIDsBackFromACordonedPool(t *testing.T) {
	s := mustApply(t, withPool(t, "1-9"), create(2, "seats", ""), setInventories("seats", inv("VCPU", 1)),
		CordonProvider{Provider: ByName("pool")}, CordonProvider{Provider: ByName("seats")})
	asHolder := []Precondition{{Kind: ConsumerHolder, Consumer: testUUID(1), Value: 7}}
	seat := AllocationOf{Provider: ByName("seats"), Class: "VCPU", Amount: 1}
	for name, c := range map[string]struct {
		rules      Rules
		conditions []Precondition
		claim      Op
		allowed    bool
	}{
		"its ids":            {RulesSpaces, asHolder, claimOp(1, fromPool(2, 5, 3)), true},
		"a further id":       {RulesSpaces, asHolder, claimOp(1, fromPool(2, 5)), false},
		"a counted resource": {RulesSpaces, asHolder, claimOp(1, fromPool(1, 5), seat), false},
		"a new claim":        {RulesSpaces, nil, claimOp(1, fromPool(1, 5)), false},
		"older rules":        {RulesIDs, asHolder, claimOp(1, fromPool(1, 5)), false},
	} {
		caller := &Caller{User: "user", Project: "project", Action: WriteOwnClaims}
		_, _, err := s.WithRules(c.rules).Apply(now, Txn{Caller: caller, Preconditions: c.conditions, Ops: []Op{c.claim, lease(1, 30)}}, nil)
		if e, _ := err.(*Error); (err == nil) != c.allowed || (e != nil && e.Code != CodeForbidden) { //nolint:errorlint // Apply does not wrap
			t.Errorf("%s: got %v, want allowed = %t, or else %s", name, err, c.allowed, CodeForbidden)
		}
	}
}
