package main

// drainMutations each make a drain, or the undo of an amendment, take or report what it should not.
func drainMutations() []mutation {
	const (
		cli        = "cmd/treenode/internal/cli"
		noCommands = "the campaign's clients do not run the command"
	)
	of := func(name, bug, file, old, replacement, test string) mutation {
		return mutation{name: name, bug: bug, edits: []edit{{cli + "/" + file, old, replacement}}, whyNoFaults: noCommands, test: target{"./" + cli, test}}
	}
	return []mutation{
		of("drain-moves-a-running-job", "a drain moves the claim from under a job of run --claim", "providercmd/drain_move.go",
			"case c.Details != nil && c.Details.PID != 0:", "case c.Details != nil && c.Details.PID < 0:",
			"TestDrainLeavesClaimsWhoseProgramsCannotFollow"),
		of("drain-forgets-its-migrations", "a repeated drain calls the claims stuck that the first has begun to migrate", "providercmd/drain_move.go",
			"case isMigrating(c.Allocations):", "case false:",
			"TestRepeatedDrainAwaitsTheSameMigration"),
		of("drain-forecasts-room-twice", "a dry run gives the same room to several claims", "providercmd/drain_forecast.go",
			"f.room[g.Provider][class] -= amount", "f.room[g.Provider][class] -= 0 * amount",
			"TestDrainForecastCountsEarlierMoves"),
		of("drain-leaves-part-of-a-side", "releasing a migration's machine leaves its share of the rack claimed", "providercmd/drain_rest.go",
			"if len(left) < len(whole) && !keepsMachine {", "if len(left) > len(whole) && !keepsMachine {",
			"TestDrainReleasesOneWholeSide"),
		of("drain-frees-an-undrained-machine", "draining one disk frees the CPUs of a migration's source", "providercmd/drain_rest.go",
			"if len(left) < len(whole) && !keepsMachine {", "if len(left) < len(whole) || (keepsMachine && false) {",
			"TestDrainOfADiskKeepsTheMachineOfItsSide"),
		of("undo-replaces-an-amended-claim", "the undo of a move releases what the claim has gained since", "claimcmd/claim_amend.go",
			"s.UndoCommand = new(inverseAmendment(&a, &result))", "_ = inverseAmendment(&a, &result)",
			"TestAmendmentWithoutAnExactInverseHasNoUndo"),
	}
}
