package tree

import (
	"testing"
)

// Units apply to new allocations only. Older allocations can be kept, reduced, or moved to another
// consumer, as in a migration.
func TestUnitsCheckedOnlyIfUsageGrows(t *testing.T) {
	const migration = 150
	shrunk := func(rules Rules) *State {
		// guest has 2 VCPU of numa0, tunnel 1.
		return mustApply(t, sample(t).WithRules(rules), setInventories("numa0", inv("VCPU", 8, units(3, 3), stepSize(3))))
	}
	second := shrunk(RulesTombstones)
	disk := alloc("storage", "DISK_GB", 10)
	handOver := []Op{Claim{[]ConsumerClaim{consumerClaim(guest, alloc("numa1", "VCPU", 2), disk), consumerClaim(migration, alloc("numa0", "VCPU", 2))}}}
	for name, ops := range map[string][]Op{
		"kept":                               {claimOp(guest, alloc("numa0", "VCPU", 2), disk)},
		"lessened":                           {claimOp(guest, alloc("numa0", "VCPU", 1), disk)},
		"handed over":                        handOver,
		"reshaped":                           {Reshape{Consumers: handOver[0].(Claim).Consumers}}, //nolint:errcheck,forcetypeassert // it is one
		"another grows as the units want it": {Release{[]UUID{testUUID(tunnel)}}, claimOp(migration, alloc("numa0", "VCPU", 3))},
	} {
		t.Run(name, func(t *testing.T) {
			apply(t, second, ops...)
			if name == "handed over" {
				if e := mustReject(t, shrunk(RulesFirst), ops...); e.Code != CodeAmountInvalid {
					t.Errorf("by the first rules: %v", e)
				}
			}
		})
	}
	for name, c := range map[string]struct {
		op    Op
		field string
	}{
		"new":                 {claimOp(migration, alloc("numa0", "VCPU", 2)), "consumers[0].allocations[0].resources.VCPU"},
		"more":                {claimOp(guest, disk, alloc("numa0", "VCPU", 4)), "consumers[0].allocations[1].resources.VCPU"},
		"handed over and new": {Claim{[]ConsumerClaim{consumerClaim(guest, disk), consumerClaim(migration, alloc("numa0", "VCPU", 3)), consumerClaim(151, alloc("numa0", "VCPU", 2))}}, "consumers[2].allocations[0].resources.VCPU"},
		"reshaped":            {Reshape{Consumers: []ConsumerClaim{consumerClaim(migration, alloc("numa0", "VCPU", 2))}}, "consumers[0].allocations[0].resources.VCPU"},
	} {
		t.Run(name, func(t *testing.T) {
			if e := mustReject(t, second, c.op); e.Code != CodeAmountInvalid || e.Field != c.field {
				t.Errorf("%v at %s, want one at %s", e, e.Field, c.field)
			}
		})
	}
}

// A recreated record never reuses a generation.
func TestGenerationsOfDeletedRecords(t *testing.T) {
	s := sample(t).WithRules(RulesTombstones)
	nic, consumer := mustFind(t, s, "nic").Generation(), func(s *State) uint64 {
		c, ok := s.consumer(testUUID(tunnel))
		if !ok {
			t.Fatal("no consumer")
		}
		return c.generation
	}
	before := consumer(s)
	again := []Op{create(4, "nic", ""), setInventories("nic", inv("SRIOV_NET_VF", 4)), claimOp(tunnel, alloc("nic", "SRIOV_NET_VF", 1))}
	s = mustApply(t, s, Release{[]UUID{testUUID(tunnel)}}, RemoveProvider{Provider: ByName("nic")})
	s = mustApply(t, s, append(again, create(99, "never seen", ""))...)
	if g := mustFind(t, s, "nic").Generation(); g != nic+1+2 {
		t.Errorf("the provider had generation %d and has %d after two changes", nic, g)
	}
	if g := consumer(s); g != before+1 {
		t.Errorf("the consumer had generation %d and has %d", before, g)
	}
	if g := mustFind(t, s, "never seen").Generation(); g != 0 {
		t.Errorf("a new provider begins with %d", g)
	}
	// The same holds if Populate recreates it, twice.
	for range 2 {
		last := mustFind(t, s, "never seen").Generation()
		s = mustApply(t, s, RemoveProvider{Provider: ByName("never seen")})
		s = mustApply(t, s, Populate{[]PopulateProvider{{NewUUID: testUUID(99), Name: "never seen"}}})
		if g := mustFind(t, s, "never seen").Generation(); g != last+1 {
			t.Errorf("it had %d and has %d", last, g)
		}
	}
	first := mustApply(t, mustApply(t, sample(t), RemoveProvider{Provider: ByName("numa1")}), create(3, "numa1", ""))
	if g := mustFind(t, first, "numa1").Generation(); g != 0 {
		t.Errorf("by the first rules it begins with %d", g)
	}
}

// A recreated provider starts at generation 0, and its first change skips the used generations,
// whatever happens in between.
func TestGenerationsOfRecreatedProviders(t *testing.T) {
	again := func(s *State) *State { return mustApply(t, s, create(4, "nic", "")) }
	remove := func(s *State) *State { return mustApply(t, s, RemoveProvider{Provider: ByName("nic")}) }
	sold := mustApply(t, sample(t).WithRules(RulesFreshGenerations), Release{[]UUID{testUUID(tunnel)}})
	had := mustFind(t, sold, "nic").Generation()
	made := again(remove(sold))
	rebuilt := func(s *State) *State {
		back, err := recordsOf(s).build()
		if err != nil {
			t.Fatal(err)
		}
		return back
	}
	changes := map[string]struct {
		op   Op
		want uint64
	}{
		"inventories": {setInventories("nic", inv("SRIOV_NET_VF", 4)), had + 1},
		"traits":      {ChangeTraits{Set, ByName("nic"), []string{"CUSTOM_FREE"}}, had + 1},
		"aggregates":  {ChangeAggregates{Mode: Set, Provider: ByName("nic"), Aggregates: []UUID{testUUID(202)}}, had + 1},
		"devices":     {devices(Set, "nic", Device{"VGPU", "a", ""}), had + 1},
		"populate":    {populate(nodeByUUID(4, "nic", "").with(func(p *PopulateProvider) { p.Traits = new([]string{"CUSTOM_FREE"}) })), had + 1},
		"a reshape":   {reshape(reshapeList(newInventories("nic", inv("VCPU", 1)))), had + 2}, // a reshape increments twice
		"raised less": {RaiseGenerations{Providers: []Generation{{testUUID(4), 1}}}, had + 1},
		"raised more": {RaiseGenerations{Providers: []Generation{{testUUID(4), had + 50}}}, had + 50},
		"renamed":     {RenameProvider{ByName("nic"), "nic2"}, 0},
		"moved":       {MoveProvider{ByName("nic"), ByName("host")}, 0},
	}
	for way, s := range map[string]*State{
		"made again":            made,
		"and once more":         again(remove(made)),
		"by a populate":         mustApply(t, remove(made), Populate{[]PopulateProvider{{NewUUID: testUUID(4), Name: "nic"}}}),
		"from a snapshot":       rebuilt(made),
		"removed, snapshot":     again(rebuilt(remove(made))),
		"in one transaction":    mustApply(t, sold, RemoveProvider{Provider: ByName("nic")}, create(4, "nic", "")),
		"under the older rules": again(remove(sold.WithRules(RulesTombstones)).WithRules(RulesFreshGenerations)),
	} {
		if g := mustFind(t, s, "nic").Generation(); g != 0 {
			t.Errorf("%s: it begins with %d", way, g)
		}
		for what, c := range changes {
			next := mustApply(t, s, c.op)
			p, _ := next.Find(ByUUID(testUUID(4)))
			if p.Generation() != c.want {
				t.Errorf("%s, %s: it had generation %d and has %d, want %d", way, what, had, p.Generation(), c.want)
			}
			if c.want == 0 {
				continue
			}
			last := mustApply(t, next, ChangeTraits{Add, ByUUID(testUUID(4)), []string{"CUSTOM_RACK"}})
			if p, _ := last.Find(ByUUID(testUUID(4))); p.Generation() != c.want+1 {
				t.Errorf("%s, %s: the next change makes it %d", way, what, p.Generation())
			}
		}
		// A restore raises all generations, including the one that the first change would assign.
		raised, err := s.Renumbered(s.Revision(), func(_ string, of Generation) uint64 { return of.Generation + 1000 })
		if err != nil {
			t.Fatal(err)
		}
		if g := mustFind(t, raised, "nic").Generation(); g != had+1001 {
			t.Errorf("%s: it had generation %d, and %d after a restore", way, had, g)
		}
		if g := mustFind(t, mustApply(t, raised, changes["traits"].op), "nic").Generation(); g != had+1002 {
			t.Errorf("%s: it had generation %d, and %d after a restore and a change", way, had, g)
		}
	}
}

// A reshape's allocations must satisfy the units of its inventories, even if usage does not grow.
func TestUnitsOfAReshape(t *testing.T) {
	// guest has 2 VCPU of numa0, tunnel 1.
	s := mustApply(t, sample(t).WithRules(RulesFreshGenerations), setInventories("numa0", inv("VCPU", 8, units(3, 3), stepSize(3))))
	small := reshapeList(newInventories("numa0", inv("VCPU", 8, units(1, 1))))
	kept := consumerClaim(guest, alloc("numa0", "VCPU", 2), alloc("storage", "DISK_GB", 10))
	for name, c := range map[string]struct {
		op      Reshape
		refused bool
	}{
		"kept":                        {reshape(small, kept), true},
		"lessened":                    {reshape(reshapeList(newInventories("numa0", inv("VCPU", 8, units(2, 8)))), consumerClaim(guest, alloc("numa0", "VCPU", 1))), true},
		"handed over":                 {reshape(small, consumerClaim(guest, alloc("storage", "DISK_GB", 10)), consumerClaim(150, alloc("numa0", "VCPU", 2))), true},
		"as it suits":                 {reshape(reshapeList(newInventories("numa0", inv("VCPU", 8, units(2, 2)))), kept), false},
		"of whom it does not name":    {reshape(small), false},
		"without inventories":         {reshape(nil, kept), false},
		"with those of another":       {reshape(reshapeList(newInventories("numa1", inv("VCPU", 8, units(1, 1)))), kept), false},
		"moved off the shrunken host": {reshape(reshapeList(newInventories("numa1", inv("VCPU", 8))), consumerClaim(guest, alloc("numa1", "VCPU", 2))), false},
	} {
		t.Run(name, func(t *testing.T) {
			apply(t, s.WithRules(RulesTombstones), c.op)
			if !c.refused {
				apply(t, s, c.op)
			} else if e := mustReject(t, s, c.op); e.Code != CodeAmountInvalid {
				t.Errorf("got rejection %v, want CodeAmountInvalid", e)
			}
		})
	}
}

// Tombstones are evicted in log order, and there are never more than 2*tombstoneLimit.
func TestTombstonesAreBounded(t *testing.T) {
	s := New().WithRules(RulesTombstones)
	last := 0
	for s.deletedProviders.older.len() == 0 || s.deletedProviders.newer.len() < tombstoneLimit-1000 {
		var made, removed []Op
		for range 1000 {
			last++
			made = append(made, create(last, testUUID(last).String(), ""))
			removed = append(removed, RemoveProvider{Provider: ByUUID(testUUID(last))})
		}
		var err error
		if s, _, err = s.Apply(now, Txn{Ops: append(made, removed...)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	if n := s.deletedProviders.older.len(); n != tombstoneLimit {
		t.Errorf("%d older ones", n)
	}
	var more []Op
	for n := last + 1; n <= last+1000; n++ {
		more = append(more, create(n, testUUID(n).String(), ""), RemoveProvider{Provider: ByUUID(testUUID(n))})
	}
	s = mustApply(t, s, more...) // rotates the tombstone tables
	if _, known := s.deletedProviders.lastGeneration(testUUID(1)); known {
		t.Error("the first one is remembered still")
	}
	if _, known := s.deletedProviders.lastGeneration(testUUID(tombstoneLimit + 1)); !known {
		t.Error("a later one is forgotten")
	}
}

func TestEmpty(t *testing.T) {
	if !New().Empty() {
		t.Error("the first state is not empty")
	}
	for _, op := range []Op{create(1, "a", ""), CreateTrait{"CUSTOM_A"}, CreateResourceClass{"CUSTOM_A"}} {
		if mustApply(t, New(), op).Empty() {
			t.Errorf("a state after %s is empty", op.Kind())
		}
	}
}
