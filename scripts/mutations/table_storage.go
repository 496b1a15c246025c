package main

// storageMutations each drop an error, or misreport an outcome.
func storageMutations() []mutation {
	const walk = "./cmd/treenode/internal/crashwalk"
	return []mutation{
		{
			name: "snapshot-close-ignored",
			bug:  "the log is compacted although its snapshot could not be stored",
			edits: []edit{{
				file: "cluster/replica/persist.go",
				old:  "\t\treturn p.total, err\n",
				new:  "\t\treturn p.total, nil\n",
			}},
			whyNoFaults: "its disk errors hit the log first",
			test:        target{walk, "TestWalk"},
		},
		{
			name: "snapshot-load-ignored",
			bug:  "a node serves without the state of a snapshot that it cannot load",
			edits: []edit{{
				file: "cluster/replica/fsm_adapter.go",
				old:  "err = a.r.classifyRestoreError(err)",
				new:  "err = nil",
			}},
			whyNoFaults: "its damaged snapshots fail their checksum first",
			test:        target{walk, "TestSnapshotWithUnknownRecord"},
		},
		{
			name: "restore-rename-ignored",
			bug:  "a restore succeeds although a file could not be moved into place",
			edits: []edit{{
				file: "cluster/datadir/founded.go",
				old:  "filepath.Join(dir, name)); err != nil {",
				new:  "filepath.Join(dir, name)); err != nil && false {",
			}},
			whyNoFaults: "it injects no disk error into a restore",
			test:        target{walk, "TestWalk"},
		},
		{
			name: "forwarded-unknown-not-applied",
			bug:  "a follower reports a write as not applied, although the leader does not know its outcome",
			edits: []edit{{
				file: "cluster/propose/forward.go",
				old:  "code = peer.CodeOutcome",
				new:  "code = peer.CodeNotReady",
			}},
			whyNoFaults: "the follower's retry nearly always finds the outcome",
			test:        target{"./cluster/propose", "TestOutcomeOnEveryHop"},
		},
	}
}
