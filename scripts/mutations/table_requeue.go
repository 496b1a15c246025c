package main

// requeueMutations each break the parts of a job with --requeue.
func requeueMutations() []mutation {
	const noJobs = "it submits no jobs"
	lab := target{"./cmd/treenode/internal/jobs/labsim", "TestRequeue"}
	return []mutation{
		{
			name: "silent-part-continued",
			bug:  "Exclusive: the next part starts while the previous one is only out of touch",
			edits: []edit{{
				file: "cmd/treenode/internal/jobs/waiter/parts.go",
				old:  "&& record.PartGone:",
				new:  "&& record.OutOfTouch:",
			}},
			whyNoFaults: noJobs,
			test:        target{lab.dir, "TestRequeueAfterAbsence"},
		},
		{
			name: "running-part-forgotten",
			bug:  "Served: a new waiter does not follow the part that was running when the last one died",
			edits: []edit{{
				file: "cmd/treenode/internal/jobs/waiter/server.go",
				old:  "if !e.partRuns {",
				new:  "if e.partRuns {\ndelete(s.jobs, id)\n} else {",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
	}
}
