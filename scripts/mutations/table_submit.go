package main

// submitMutations each break a submitted job, or the record of a job.
func submitMutations() []mutation {
	const (
		noJobs    = "it submits no jobs, and reads no records"
		lifecycle = "cmd/treenode/internal/jobs/lifecycle/"
		gate      = "cmd/treenode/internal/jobs/precondition/gate.go"
	)
	lab := target{"./cmd/treenode/internal/jobs/labsim", "TestSubmitted"}
	return []mutation{
		{
			name: "failure-recorded-as-done",
			bug:  "Accurate: the record of a job whose command has exited with 1 says done",
			edits: []edit{{
				file: lifecycle + "outcome.go",
				old:  "case result.Code == 0:",
				new:  "case result.Code <= 1:",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "outcome-dropped-in-outage",
			bug:  "Accurate: a submitted job that ends during an outage gives up its exit code",
			edits: []edit{{
				file: lifecycle + "outcome.go",
				old:  "deliverFor = 24 * time.Hour",
				new:  "deliverFor = time.Second",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "offer-taken-on-busy-gpu",
			bug:  "Exclusive: a machine takes an offer although its GPU is in use, so two commands run on it",
			edits: []edit{{
				file: lifecycle + "accept.go",
				old:  "if len(busy)+len(r.rejected) > 0 {",
				new:  "if len(r.rejected) > 0 {",
			}, {
				file: lifecycle + "gpus.go",
				old:  "r.rejected = withProblems(gpus)",
				new:  "r.rejected = slices.DeleteFunc(withProblems(gpus), func(g gpuenv.GPU) bool { return r.role == accepting && g.Unusable == \"\" })",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "failed-offer-loses-place",
			bug:  "Place kept: a submitted job goes to the end of the queue after an offer that has failed",
			edits: []edit{{
				file: lifecycle + "dispatch.go",
				old:  "return Waiting, r.refuse(ctx, devices)",
				new:  "err = r.refuse(ctx, devices)\n\tr.Request.Ticket = \"\"\n\treturn Waiting, err",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "unsettled-offer-ignored-after-restore",
			bug:  "At most once: after a restore, a waiter resumes a job whose noted offer a machine has taken",
			edits: []edit{{
				file: lifecycle + "resume.go",
				old:  "unsettled = r.settle(ctx)",
				new:  "if unsettled = r.settle(ctx); client.CodeOf(unsettled) == wire.CodeClusterMismatch {\nunsettled = nil\n}",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "restore-ends-submitted-waiters",
			bug:  "Undisturbed: a restore ends every submitted job that waits",
			edits: []edit{{
				file: lifecycle + "wait.go",
				old:  "if waitErr != nil {\n\t\t\tcancel(nil)",
				new:  "if r.dispatch.RecordedIn != \"\" && r.record.cluster != r.dispatch.RecordedIn {\nwaitErr = ErrIDTaken\n}\nif waitErr != nil {\ncancel(nil)",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "failed-predecessor-counts-as-done",
			bug:  "Accurate: a job with --after starts although its predecessor has failed, or its time was over",
			edits: []edit{{
				file: gate,
				old:  "case state == wire.JobDone:",
				new:  "case state == wire.JobDone, state == wire.JobFailed, state == wire.JobTimeout:",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
		{
			name: "cap-ignores-running-jobs",
			bug:  "Accurate: --max-running counts only the jobs that have not started",
			edits: []edit{{
				file: gate,
				old:  "owner.States = []string{wire.JobWaiting, wire.JobRunning}",
				new:  "owner.States = []string{wire.JobWaiting}",
			}},
			whyNoFaults: noJobs,
			test:        lab,
		},
	}
}
