package main

import "cmp"

// pipelineMutations each break a rule of submissions, or a case in which two features of a job meet.
func pipelineMutations() []mutation {
	const jobs = "cmd/treenode/internal/jobs/"
	all := []mutation{
		{
			name:  "repeat-ignores-variables",
			bug:   "Accurate: a submission replaces the failed job of another iteration of its loop",
			edits: []edit{{file: jobs + "submit/repeat.go", old: "len(differing) == 0", new: "true"}},
		},
		{
			name:  "repeat-ignores-values",
			bug:   "Accurate: a submission replaces a failed job that has other values of --each",
			edits: []edit{{file: jobs + "submit/repeat.go", old: "values := o.ValueMap()", new: "values := map[string]string{}"}},
		},
		{
			name:  "retry-loses-variables",
			bug:   "Accurate: the retries of a loop lose its variable",
			edits: []edit{{file: jobs + "submit/retry_environment.go", old: "counts[setting] < len(envs)", new: "false"}},
		},
		{
			name:  "retry-skips-predecessors",
			bug:   "Accurate: a retry does not wait for the retries of its predecessors",
			edits: []edit{{file: jobs + "submit/retry.go", old: "!o.Queued.IsZero()", new: "true"}},
		},
		{
			name:  "dismissed-job-counts",
			bug:   "Accurate: a dismissed job is retried, and makes wait fail",
			edits: []edit{{file: jobs + "submit/dismissed.go", old: "j.Dismissed || dismissed[j.RetriedAs]", new: "false"}},
		},
		{
			name:  "after-replaced-job",
			bug:   "Undisturbed: a new successor is canceled for a failure that has been retried",
			edits: []edit{{file: jobs + "submit/after.go", old: "j.State == wire.JobDone || j.RetriedAs != \"\"", new: "j.State == wire.JobDone"}},
		},
		{
			name:  "successor-leaves-results",
			bug:   "Accurate: a successor starts where the results of its predecessors are not",
			edits: []edit{{file: jobs + "submit/copy.go", old: "len(b.predecessors) > 0", new: "false"}},
		},
		{
			name:  "files-not-awaited",
			bug:   "Undisturbed: a job fails while the machine with its files is down",
			edits: []edit{{file: jobs + "dispatch/copy.go", old: "slices.Contains(f.results.Machines, m.Name)", new: "slices.Contains(f.results.Machines, \"\")"}},
		},
		{
			name:  "part-forgets-machine",
			bug:   "Undisturbed: the next part fails while the machine with its files is down",
			edits: []edit{{file: jobs + "waiter/copy.go", old: "Machines: []string{j.LastMachine}", new: "Machines: nil"}},
		},
		{
			name:  "idle-job-continued",
			bug:   "AtMostOnce: --requeue repeats a job that was stopped for idleness",
			edits: []edit{{file: jobs + "lifecycle/outcome.go", old: "|| result.Terminated", new: "|| result.Terminated || result.Cause == process.Idle"}},
			// The store would still end the job, so the simulation sees no difference.
			test: target{"./" + jobs + "lifecycle", "TestOnlyInterruptionsAskForAnotherPart"},
		},
		{
			name:  "out-of-memory-continued",
			bug:   "AtMostOnce: --requeue repeats a job that has run out of memory",
			edits: []edit{{file: jobs + "lifecycle/outcome.go", old: "|| result.Cause == process.Lost", new: "|| result.Cause == process.Lost || result.Cause == process.OutOfMemory"}},
		},
		{
			name:  "archive-pruned",
			bug:   "Durable: the archive of a waiting job is pruned after 30 days",
			edits: []edit{{file: jobs + "waiter/dir.go", old: "append(names, o.Job.Copy.Digest", new: "append(names, \"\""}},
		},
	}
	for i := range all {
		all[i].whyNoFaults = "it submits no jobs"
		all[i].test = cmp.Or(all[i].test, target{"./" + jobs + "labsim", "TestPipeline"})
	}
	return all
}
