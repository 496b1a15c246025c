package tree

import "testing"

func TestServersOfNovaGetNoIDs(t *testing.T) {
	const server, serverWithID, address, other, fresh = 1, 2, 3, 4, 9
	onNova, onOwn := alloc("numa", "VCPU", 1), alloc("own", "VCPU", 1)
	s := mustApply(t, withPool(t, "1-9"),
		create(11, "nova", ""), ChangeTraits{Add, ByName("nova"), []string{"COMPUTE_VOLUME_EXTEND"}},
		create(12, "numa", "nova"), setInventories("numa", inv("VCPU", 9)),
		create(13, "own", ""), setInventories("own", inv("VCPU", 9)),
		claimOp(server, onNova), claimOp(serverWithID, onNova, fromPool(1)), claimOp(address, fromPool(1)), claimOp(other, onOwn))
	both := func(a, b ConsumerClaim) Op { return Claim{[]ConsumerClaim{a, b}} }
	reshaped := func(c ConsumerClaim) Op { return reshape(reshapeList(newInventories("numa", inv("VCPU", 8))), c) }
	for name, c := range map[string]struct {
		op                Op
		placement, native bool // whether it is rejected
	}{
		"a new claim":               {claimOp(fresh, onNova, fromPool(1)), true, false},
		"the second of two":         {both(consumerClaim(address, fromPool(2)), consumerClaim(server, onNova, fromPool(1))), true, true},
		"a first id":                {claimOp(server, onNova, fromPool(1)), true, true},
		"a named id":                {claimOp(server, fromPool(1, 7), onNova), true, true},
		"one more id":               {claimOp(serverWithID, onNova, fromPool(2)), true, true},
		"by a reshape":              {reshaped(consumerClaim(server, onNova, fromPool(1))), true, true},
		"an address gets a host":    {claimOp(address, onNova, fromPool(1)), true, false},
		"a migration begins":        {both(consumerClaim(serverWithID), consumerClaim(fresh, onNova, fromPool(1))), true, false},
		"a server keeps its id":     {claimOp(serverWithID, alloc("numa", "VCPU", 2), fromPool(1)), false, false},
		"a reshape keeps the id":    {reshaped(consumerClaim(serverWithID, onNova, fromPool(1))), false, false},
		"the id gets its own claim": {both(consumerClaim(serverWithID, onNova), consumerClaim(fresh, fromPool(1))), false, false},
		"no ids":                    {claimOp(fresh, onNova), false, false},
		"another host":              {claimOp(other, onOwn, fromPool(1)), false, false},
	} {
		for action, rejected := range map[string]bool{"placement:allocations:update": c.placement, writeConsumers: c.native} {
			txn, want := Txn{Caller: &Caller{User: "nova", Action: action}, Ops: []Op{c.op}}, Code(0)
			if rejected {
				want = CodeManagedByNova
			}
			_, got := applyChecked(t, s, txn)
			equal(t, name+" with "+action, got, want)
			equal(t, name+" under older rules", codeOf(s.WithRules(RulesSpaces), txn), 0)
		}
	}
}
