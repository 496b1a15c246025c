package main

// conditionMutations each let a claim lose its shape or one of its conditions, or bind it to one that it does not have.
func conditionMutations() []mutation {
	const onlyNarrowly = "the result is a valid claim or refusal, which only the question that made the claim shows to be wrong"
	rules := target{"./fsm/candidates", "TestRulesOfConditions"}
	model := target{"./fsm/candidates", "TestClaimsKeepMeetingTheirQuestions"}
	return []mutation{
		{
			name: "conditions-below-level-15",
			bug:  "a leader stores conditions that a member of the last release can't read",
			edits: []edit{{
				file: "fsm/candidates/conditions.go",
				old:  "if !c.Remember || s.Rules() < tree.RulesConditions {",
				new:  "if !c.Remember {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        target{"./fsm/candidates", "TestOlderRulesStoreNoConditions"},
		},
		{
			name: "conditions-lost-in-repeat",
			bug:  "a claim repeats the result of a job's claim, which has no conditions",
			edits: []edit{{
				file: "fsm/candidates/choose_repeat.go",
				old:  " && c.Remember == m.lastTerms.remember",
				new:  "",
			}},
			whyNoFaults: onlyNarrowly,
			test:        target{"./fsm/candidates", "TestRepeatedClaimsRememberWithoutASearch"},
		},
		{
			name: "conditions-of-other-allocation",
			bug:  "a host remembers the trait of an address that stays, so that no host meets it",
			edits: []edit{{
				file: "fsm/candidates/conditions.go",
				old:  "\t\treturn meets(s, p, w)\n",
				new:  "\t\treturn true\n",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "move-tears-provider",
			bug:  "what one provider gave is torn apart in a move",
			edits: []edit{{
				file: "fsm/candidates/amend_move.go",
				old:  "suffix = \"like \" + h.provider.Name()",
				new:  "suffix = \"like \" + h.provider.Name() + h.class",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-joins-parts",
			bug:  "a move puts both halves of a mirror on one disk",
			edits: []edit{{
				file: "fsm/candidates/amend_shape.go",
				old:  "if len(sets) == 0 || q.Policy == Isolate {",
				new:  "if len(sets) >= 0 {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "move-joins-kept",
			bug:  "one half of a mirror moves to the disk of the other",
			edits: []edit{{
				file: "fsm/candidates/amend_shape.go",
				old:  "kept.bar(h.class, []*holding{h})",
				new:  "kept.bar(h.class, nil)",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-leaves-subtree",
			bug:  "a GPU moves away from the NUMA node of its CPUs",
			edits: []edit{{
				file: "fsm/candidates/amend_shape.go",
				old:  "return v.q.confineTo(members[top].provider)",
				new:  "return nil",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-takes-model-beside",
			bug:  "a passed-through GPU meets the model's trait for another beside it",
			edits: []edit{{
				file: "fsm/candidates/amend_question.go",
				old:  "\tq.kept.kinds = kinds\n",
				new:  "",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-leaves-region",
			bug:  "a move out of a whole region drops the condition to stay in it",
			edits: []edit{{
				file: "fsm/candidates/amend_move.go",
				old:  "return h.provider.MarkedMachine().Exists() || !placeOf",
				new:  "return !placeOf",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-needs-deleted-trait",
			bug:  "a forbidden trait that has been deleted blocks every move",
			edits: []edit{{
				file: "fsm/candidates/amend_question.go",
				old:  "appendMissing(g.Forbidden, q.existingTraits(w)...)",
				new:  "appendMissing(g.Forbidden, w.Values()...)",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-ignores-too-many",
			bug:  "a claim whose conditions were too large moves without any",
			edits: []edit{{
				file: "fsm/candidates/amend_question.go",
				old:  "\t\treturn q.refuseTooMany()\n",
				new:  "\t\treturn nil\n",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "move-joins-replicas",
			bug:  "a move takes a replica to the rack of another",
			edits: []edit{{
				file: "fsm/candidates/amend_spread.go",
				old:  "if peers[area] > peers[own] && !isNamed {",
				new:  "if peers[area] > peers[own]+1 && !isNamed {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "spread-without-preconditions",
			bug:  "two moves at the same time take two replicas to one host",
			edits: []edit{{
				file: "cluster/internal/propose/question.go",
				old:  "\t\ttxn.Preconditions = append(txn.Preconditions, c.PeerPreconditions(s)...)\n",
				new:  "",
			}},
			whyNoFaults: onlyNarrowly,
			test:        target{"./cluster", "TestUsersSimultaneousMovesStaySpread"},
		},
		{
			name: "spread-across-owners",
			bug:  "another user joins a spread, and so keeps its claims from moving",
			edits: []edit{{
				file: "fsm/tree/spread.go",
				old:  "if key.set != set {",
				new:  "if key.set.word != set.word {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        target{"./fsm/tree", "TestSpreadPeers"},
		},
		{
			name: "addition-of-any-kind",
			bug:  "a private machine gets a public address",
			edits: []edit{{
				file: "fsm/candidates/amend_more.go",
				old:  "if len(same) == 0 || saysKind {",
				new:  "if len(same) >= 0 || saysKind {",
			}},
			whyNoFaults: onlyNarrowly,
			test:        model,
		},
		{
			name: "lone-side-migrates",
			bug:  "a claim whose other side has been replaced can never move again",
			edits: []edit{{
				file: "fsm/candidates/amend_sides.go",
				old:  "return hasSide(condition.SideSource) && hasSide(condition.SideTarget)",
				new:  "return hasSide(condition.SideSource) || hasSide(condition.SideTarget)",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
		{
			name: "abort-leaves-rest",
			bug:  "the drop of a side's machine leaves the rest of that side",
			edits: []edit{{
				file: "fsm/candidates/amend_sides.go",
				old:  "h.shrink(\"drop\", h.amount)",
				new:  "h.shrink(\"drop\", 0)",
			}},
			whyNoFaults: onlyNarrowly,
			test:        rules,
		},
	}
}
