package main

// idMutations each give an id twice, or take one from its claim.
func idMutations() []mutation {
	const noNamedIDs = "its claims name no ids"
	const noPoolChanges = "its pools never change"
	model := target{"./fsm/tree", "TestIDsMatchModel"}
	return []mutation{
		{
			name: "ids-rotation-ignores-holders",
			bug:  "the rotation gives out an id that is held",
			edits: []edit{{
				file: "fsm/tree/idplan.go",
				old:  "run := t.heldRun(inventory, from, inRange)",
				new:  "run := min(0, t.heldRun(inventory, from, inRange))",
			}},
			faults: []string{"kill-leader"},
			test:   model,
		},
		{
			name: "ids-not-kept",
			bug:  "a claim that is rewritten gets its ids in another order, or other ids",
			edits: []edit{{
				file: "fsm/tree/idplan.go",
				old:  "c.old.idsOf(w.inventory()).All",
				new:  "c.old.idsOf(w.inventory())[:0].All",
			}},
			faults: []string{"kill-leader"},
			test:   model,
		},
		{
			name: "ids-named-while-held",
			bug:  "a claim gets another's id by naming it",
			edits: []edit{{
				file: "fsm/tree/idplan.go",
				old:  "case taken, held && !plan.rewrites(holder):",
				new:  "case taken, held && !plan.rewrites(holder) && false:",
			}},
			whyNoFaults: noNamedIDs,
			test:        model,
		},
		{
			name: "ids-resume-others",
			bug:  "a lease resumes with other ids than its job uses",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "a.amount, c.idsAt(j), ",
				new:  "a.amount, c.idsAt(j)[:0], ",
			}},
			whyNoFaults: "none of its leases runs out",
			test:        model,
		},
		{
			name: "ids-snapshot-without-rotation",
			bug:  "a node that has loaded a snapshot gives out other ids than the rest",
			edits: []edit{{
				file: "fsm/tree/ids.go",
				old:  "b.s.nextIDs.set(pairOf(p.number, r.Class), next)",
				new:  "b.s.nextIDs.set(pairOf(p.number, r.Class), idset.ID{})",
			}},
			whyNoFaults: "it needs a snapshot at the right moment",
			test:        target{"./fsm", "TestSnapshotRestoresEveryField"},
		},
		{
			name: "ids-overlap-at-the-edge",
			bug:  "two pools of one space list the address at which one ends and the other begins",
			edits: []edit{{
				file: "fsm/tree/idspace.go",
				old:  "r.first.Compare(key.last) <= 0",
				new:  "r.first.Compare(key.last) < 0",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestSpacesMatchModel"},
		},
		{
			name: "ids-snapshot-without-spaces",
			bug:  "a node that has loaded a snapshot accepts a pool that overlaps another",
			edits: []edit{{
				file: "fsm/tree/builder.go",
				old:  "return b.s.listAll()",
				new:  "return nil",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestSpacesMatchModel"},
		},
		{
			name: "ids-not-carried",
			bug:  "a claim that follows its address to another pool does not take it along",
			edits: []edit{{
				file: "fsm/tree/idmove.go",
				old:  "plan.ids.take(n, k.id)",
				new:  "_ = k.id",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestAddressesAreNeverDoubledChangedOrLost"},
		},
		{
			name: "ids-replaced-unasked",
			bug:  "a change of pools that drops a held address gives its holder another",
			edits: []edit{{
				file: "fsm/tree/idmove.go",
				old:  "if d.base != nil {",
				new:  "if d.base != nil && false {",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestAddressesAreNeverDoubledChangedOrLost"},
		},
		{
			name: "ids-picked-below-a-cordon",
			bug:  "a cordoned pool gives out a new id",
			edits: []edit{{
				file: "fsm/tree/idplan.go",
				old:  "d.checkCordons([]allocation{w.allocation}) != nil",
				new:  "d.checkCordons(nil) != nil",
			}},
			whyNoFaults: "it cordons no pool",
			test:        target{"./fsm/tree", "TestAddressesAreNeverDoubledChangedOrLost"},
		},
		{
			name: "ids-leak-between-commands",
			bug:  "a claim names the ids of the command before it",
			edits: []edit{{
				file: "fsm/opcodec.go",
				old:  "*a = tree.AllocationOf{Provider: a.Provider, Class: a.Class}",
				new:  "*a = tree.AllocationOf{Provider: a.Provider, Class: a.Class, IDs: a.IDs}",
			}},
			whyNoFaults: noNamedIDs,
			test:        target{"./fsm", "TestNamedIDsDoNotReachTheNextCommand"},
		},
	}
}
