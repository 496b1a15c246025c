package main

// holderMutations each confuse two holders of one consumer.
func holderMutations() []mutation {
	const noHolders = "its claims never change their holders"
	lab := target{"./cmd/treenode/internal/jobs/labsim", "TestHolders"}
	return []mutation{
		{
			name: "offer-taken-and-revoked",
			bug:  "At most once: the store acknowledges the revocation of an offer that a machine has taken, so the job starts again",
			edits: []edit{{
				file: "fsm/tree/holder.go",
				old:  "case holder == o.From || holder == o.To:",
				new:  "case holder != 0:",
			}},
			whyNoFaults: noHolders,
			test:        target{lab.dir, "TestSubmitted"},
		},
		{
			name: "late-release-frees-successor",
			bug:  "Exclusive: a holder that has lost its claim releases that of the next holder of its UUID",
			edits: []edit{{
				file: "client/hold_holder.go",
				old:  "return requireHolder(txn, consumer, holder)",
				new:  "return requireHolder(txn, consumer, min(holder, 0))",
			}},
			whyNoFaults: noHolders,
			test:        lab,
		},
	}
}
