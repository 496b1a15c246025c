package main

// searchMutations each make a search that omits twins differ from one that reads them all.
func searchMutations() []mutation {
	const noPools = "it has no pools of alike providers"
	twins := target{"./fsm/candidates", "TestOmittingTwinsChangesNoAnswer"}
	return []mutation{
		{
			name: "twins-branch-weight",
			bug:  "a claim takes ids from another subnet, because the omitted ones do not count for their subnet's size",
			edits: []edit{{
				file: "fsm/candidates/machine_fill.go",
				old:  "free += o.maxAmount * v.weight(o.nodeIdx)",
				new:  "free += o.maxAmount",
			}},
			whyNoFaults: noPools,
			test:        twins,
		},
		{
			name: "twins-packing-weight",
			bug:  "named groups are packed in another order, because the omitted providers do not count as their targets",
			edits: []edit{{
				file: "fsm/candidates/placement_packing.go",
				old:  "choices[i] += 1 + p.space.targets[targetIdx].omitted",
				new:  "choices[i] += 1 + min(0, p.space.targets[targetIdx].omitted)",
			}},
			whyNoFaults: noPools,
			test:        twins,
		},
		{
			name: "twins-stale-count",
			bug:  "a block of providers keeps its cached counts after one of them has changed",
			edits: []edit{
				{
					file: "fsm/tree/persistent/array.go",
					old:  "\treturn &tier[Kids, N]{edit: e, children: t.children}\n",
					new:  "\tc := &tier[Kids, N]{edit: e, children: t.children}\n\tc.tallies.Store(t.tallies.Load())\n\treturn c\n",
				},
				{
					file: "fsm/tree/persistent/array.go",
					old:  "\t\tu.tallies.Store(nil)\n",
					new:  "",
				},
			},
			whyNoFaults: noPools,
			test:        twins,
		},
	}
}
