package main

// followMutations each renumber a claim, part it from its pool, or give out what a cordon or a restore withholds.
func followMutations() []mutation {
	const noPoolChanges = "its pools never change"
	const noCordons = "it cordons nothing"
	const noRestores = "it restores no backup"
	simulation := target{"./cluster/simulation", "TestSubnetsAmidFaults"}
	cases := target{"./fsm/tree", "TestIDsFollowTheirRange"}
	return []mutation{
		{
			name: "follow-gives-other-id",
			bug:  "a held id that follows its range is replaced by its neighbour",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "all[at].ids = append(all[at].ids, id)",
				new:  "if next := id.Add(1); to != pool && to.rangesOf(a.class).Has(next) {\n\t\t\t\tid = next\n\t\t\t}\n\t\t\tall[at].ids = append(all[at].ids, id)",
			}},
			whyNoFaults: noPoolChanges,
			test:        simulation,
		},
		{
			name: "follow-out-of-reach",
			bug:  "an id follows its range to a pool that its claim's host can't use",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "\tcase pool == nil:\n",
				new:  "\tcase pool == nil || true:\n",
			}},
			whyNoFaults: noPoolChanges,
			test:        simulation,
		},
		{
			name: "move-strands-claim",
			bug:  "a host moves away from the pool of its claim's address",
			edits: []edit{{
				file: "fsm/tree/stranded.go",
				old:  "findStranded(parts); pool != nil",
				new:  "findStranded(parts); pool != nil && false",
			}},
			whyNoFaults: "its model lets the store accept or reject such a move",
			test:        simulation,
		},
		{
			name: "split-narrows-unchecked",
			bug:  "a split narrows the old pool's aggregates, and strands the ids that stay",
			edits: []edit{{
				file: "fsm/tree/stranded.go",
				old:  "if was != nil && is != nil && (",
				new:  "if false && was != nil && is != nil && (",
			}},
			whyNoFaults: noPoolChanges,
			test:        cases,
		},
		{
			name: "stranded-beyond-100-hosts",
			bug:  "only the first 100 parts of a claim are compared",
			edits: []edit{{
				file: "fsm/tree/stranded.go",
				old:  "return findStrandedByLinks(parts)",
				new:  "return findStrandedByLinks(parts[:min(len(parts), 100)])",
			}},
			whyNoFaults: "its claims are small",
			test:        target{"./fsm/tree", "TestEveryHostOfALargeClaimIsCompared"},
		},
		{
			name: "follow-to-any-pool",
			bug:  "a number without a space follows to a pool of another lab",
			edits: []edit{{
				file: "fsm/tree/idheir.go",
				old:  "\t\tfor _, l := range links {\n\t\t\tfor _, g := range m.gains[gainKey{class, l}] {\n",
				new:  "\t\t_ = links\n\t\tfor key, gains := range m.gains {\n\t\t\tfor _, g := range gains {\n\t\t\t\tif key.class != class {\n\t\t\t\t\tbreak\n\t\t\t\t}\n",
			}},
			whyNoFaults: noPoolChanges,
			test:        cases,
		},
		{
			name: "follow-one-of-two",
			bug:  "a number that two neighbours gain follows to either",
			edits: []edit{{
				file: "fsm/tree/idheir.go",
				old:  "if heir != nil && heir.number != p.number",
				new:  "if heir != nil && heir.number != p.number && false",
			}},
			whyNoFaults: noPoolChanges,
			test:        cases,
		},
		{
			name: "follow-undoes-rewrite",
			bug:  "the end of a split undoes what a later operation has done to a claim",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "m.consumer(l.uuid); c != l.rest",
				new:  "m.consumer(l.uuid); c != l.rest && false",
			}},
			whyNoFaults: noPoolChanges,
			test:        cases,
		},
		{
			name: "follow-joins-sides",
			bug:  "a merge of pools joins the two sides of a migration",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "if c.hasSide(condition.SideSource) && c.hasSide(condition.SideTarget)",
				new:  "if c.hasSide(condition.SideSource) && c.hasSide(condition.SideTarget) && false",
			}},
			whyNoFaults: noPoolChanges,
			test:        cases,
		},
		{
			name: "follow-skips-expired",
			bug:  "a job can't resume after a split",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "if e != nil || next == was {",
				new:  "if e != nil || next == was || true {",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestExpiredClaimResumesAfterASplit"},
		},
		{
			name: "split-renumbers-other-class",
			bug:  "the split of one class gives a rewritten claim other ids of a second",
			edits: []edit{{
				file: "fsm/tree/idmove.go",
				old:  "slices.Equal(pool.numberings, was.numberings) {",
				new:  "slices.Equal(pool.numberings, was.numberings) || true {",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestMovedClaimKeepsItsIDsOrIsRefused"},
		},
		{
			name: "split-escapes-cordon",
			bug:  "half of a cordoned subnet gives out ids again",
			edits: []edit{{
				file: "fsm/tree/idheir.go",
				old:  "if up.hasOperatorCordon() && remains",
				new:  "if up.hasOperatorCordon() && remains && false",
			}},
			whyNoFaults: noPoolChanges,
			test:        simulation,
		},
		{
			name: "split-restarts-rotation",
			bug:  "the new half of a subnet first gives out the ids that were just released",
			edits: []edit{{
				file: "fsm/tree/idheir.go",
				old:  "own != (idset.ID{}) || own == next {",
				new:  "own != (idset.ID{}) || own == next || true {",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestSplitContinuesTheRotation"},
		},
		{
			name: "reshape-keeps-fence",
			bug:  "a holder who can't read pools takes a move to another lab's id for a split",
			edits: []edit{{
				file: "fsm/tree/idfollow.go",
				old:  "return d.renewFences(losers)",
				new:  "return d.renewFences(losers[:0])",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./fsm/tree", "TestOnlyALossOfIDsRenewsTheFence"},
		},
		{
			name: "split-silences-watch",
			bug:  "a watch sends nothing while its node encodes a large split, so mirrors time out",
			edits: []edit{{
				file: "transport/api/internal/watch/keepalive.go",
				old:  "paddingDelay = 4 * time.Second",
				new:  "paddingDelay = 4 * time.Hour",
			}},
			whyNoFaults: noPoolChanges,
			test:        target{"./transport/api/internal/watch", "TestDelayedWatchIsPadded"},
		},
		{
			name: "search-beats-cordon",
			bug:  "a claim lands on a host that was cordoned after its search",
			edits: []edit{{
				file: "cluster/internal/propose/question.go",
				old:  "&& !s.GainsBelowCordon(claim)",
				new:  "&& !s.GainsBelowCordon(claim) && false",
			}},
			whyNoFaults: noCordons,
			test:        target{"./cluster/internal/propose", "TestChoiceLosesToALaterCordon"},
		},
		{
			name: "service-lifts-cordon",
			bug:  "a service replaces or lifts a person's cordon",
			edits: []edit{{
				file: "fsm/tree/cordon.go",
				old:  "t.isService(caller.User) && t.isOfPerson(c)",
				new:  "t.isService(caller.User) && t.isOfPerson(c) && false",
			}},
			whyNoFaults: noCordons,
			test:        target{"./fsm/tree", "TestServiceLeavesAPersonsCordon"},
		},
		{
			name: "restore-leaves-pools-open",
			bug:  "a restored pool gives out the ids that are in use",
			edits: []edit{{
				file: "cluster/offline/restore.go",
				old:  ".WithPoolsClosed(f.view.LogTime())",
				new:  "",
			}},
			whyNoFaults: noRestores,
			test:        simulation,
		},
		{
			name: "snapshot-opens-pools",
			bug:  "a node that has loaded a snapshot picks ids of closed pools",
			edits: []edit{{
				file: "fsm/tree/builder.go",
				old:  "t.poolsClosed = m.PoolsClosed",
				new:  "t.poolsClosed = m.PoolsClosed && false",
			}},
			whyNoFaults: noRestores,
			test:        simulation,
		},
		{
			name: "closed-pool-named-by-user",
			bug:  "a user gets an id of a closed pool by naming it",
			edits: []edit{{
				file: "fsm/tree/confine.go",
				old:  "if d.poolsClosed",
				new:  "if d.poolsClosed && false",
			}},
			whyNoFaults: noRestores,
			test:        target{"./fsm/tree", "TestClosedPoolsPickNoID"},
		},
		{
			name: "closed-under-old-rules",
			bug:  "a node of the last release ignores that the pools are closed",
			edits: []edit{{
				file: "fsm/tree/idclosed.go",
				old:  "max(s.rules, RulesConditions)",
				new:  "s.rules",
			}},
			whyNoFaults: noRestores,
			test:        target{"./fsm/tree", "TestRestoreClosesOnlyAStateWithPools"},
		},
		{
			name: "nova-server-gets-ids",
			bug:  "a server of Nova gets ids, which its migration loses",
			edits: []edit{{
				file: "fsm/tree/nova.go",
				old:  "d.novaHostOf(c.next); host != nil",
				new:  "d.novaHostOf(c.next); host != nil && false",
			}},
			whyNoFaults: "Nova manages none of its hosts",
			test:        target{"./fsm/tree", "TestServersOfNovaGetNoIDs"},
		},
	}
}
