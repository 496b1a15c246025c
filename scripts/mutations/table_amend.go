package main

// amendMutations each let an amendment, or a search that names ids, change what it was not asked to.
func amendMutations() []mutation {
	const onlyNarrowly = "the result is a valid claim, which only a model of the amendment can tell from the right one"
	model := target{"./fsm/candidates", "TestAmendmentsMatchModel"}
	return []mutation{
		{
			name: "amend-on-pending",
			bug:  "an amendment builds on a pending one, and undoes the replacement that has overtaken that",
			edits: []edit{{
				file: "cluster/internal/propose/amend.go",
				old:  "return amendedGeneration(c, committed) != amendedGeneration(c, pending)",
				new:  "return false",
			}},
			whyNoFaults: "it needs two amendments and a replacement of one claim within one commit",
			test:        target{"./cluster", "TestAmendmentsNeverUndoAReplacement"},
		},
		{
			name: "amend-without-generation",
			bug:  "an amendment overwrites a concurrent change of its claim",
			edits: []edit{{
				file: "cluster/internal/propose/question.go",
				old:  "\tif c.Amend != nil {\n",
				new:  "\tif c.Amend != nil {\n\t\treturn txn\n\t}\n\tif c.Amend != nil {\n",
			}},
			whyNoFaults: "it needs an amendment and a replacement of one claim within one commit",
			test:        target{"./cluster", "TestAmendmentsNeverUndoAReplacement"},
		},
		{
			name: "amend-takes-reserved",
			bug:  "a user's amendment takes what is reserved for a waiting claim",
			edits: []edit{{
				file: "cluster/internal/propose/amend.go",
				old:  "cmd, encoded, req.source); err != nil {",
				new:  "cmd, encoded, nil); err != nil {",
			}},
			whyNoFaults: "its callers may bypass the queue",
			test:        target{"./cluster", "TestUsersAmendmentLeavesReservationsAlone"},
		},
		{
			name: "amend-ignores-kept",
			bug:  "a claim moves to a host that can't use its subnet",
			edits: []edit{{
				file: "fsm/candidates/amend_kept.go",
				old:  "return canUseAll(m.state, whole, m.kept.providers) &&",
				new:  "return canUseAll(m.state, whole, nil) &&",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "amend-drops-other-id",
			bug:  "a drop gives back the claim's last id instead of the named one",
			edits: []edit{{
				file: "fsm/candidates/amend.go",
				old:  "h.ids = append(withoutIndex(h.ids, slices.Index(h.ids, d.IDs[0])), d.IDs[0])",
				new:  "h.ids = slices.Clip(h.ids)",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "amend-returns-dropped-id",
			bug:  "a claim that drops an id and adds an amount keeps that id",
			edits: []edit{{
				file: "fsm/candidates/amend.go",
				old:  "if i >= 0 && h.amount > int64(len(h.ids)) {",
				new:  "if i >= 0 && h.amount < 0 {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "named-id-any-space",
			bug:  "a search takes a named address from whichever space has it free",
			edits: []edit{{
				file: "fsm/candidates/named_spaces.go",
				old:  "if len(usable) > 1 {",
				new:  "if len(usable) > 2 {",
			}},
			whyNoFaults: "its pools are in one space",
			test:        target{"./fsm/candidates", "TestNamedIDs"},
		},
	}
}
