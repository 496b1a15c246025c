package tree

import (
	"maps"
	"strings"
	"testing"
)

func TestJobFieldsHaveOneEncoding(t *testing.T) {
	var none JobFields
	f := none.With(200, "late").With(3, "old").With(9, "gone").With(3, "new").With(9, "")
	equal(t, "the encoding", f, "\x03\x00\x03new\xc8\x00\x04late")
	equal(t, "the fields", maps.Collect(f.All()), map[JobField]string{3: "new", 200: "late"})
	equal(t, "a missing field", f.Get(9), "")
}

func TestInvalidJobFields(t *testing.T) {
	var none JobFields
	s, long := waitingJob(t).WithRules(RulesJobFields), strings.Repeat("x", maxJobTextBytes)
	for name, fields := range map[string]JobFields{
		"the number 0": "\x00\x00\x01x", "a number twice": "\x03\x00\x01x\x03\x00\x01x", "an empty text": "\x03\x00\x00", "a truncated text": "\x03\x00\x02x",
		"a truncated header": "\x03\x00", "a NUL": none.With(3, "\x00"), "a long text": none.With(3, long+"x"), "too many bytes": none.With(3, long).With(4, long),
	} {
		start := startTrain
		start.Job.Fields = fields
		equal(t, name+" in a submission", mustReject(t, s, SubmitJob{Job: JobSpec{ID: 1, Fields: fields}}).Code, CodeInvalid)
		equal(t, name+" in a start", mustReject(t, s, start).Code, CodeInvalid)
	}
}

func TestRecordKeepsUnknownFields(t *testing.T) {
	submit, start, end := SubmitJob{Job: train}, startTrain, endTrain(JobDone)
	submit.Job.Fields = train.Fields.With(7, "submitted").With(8, "submitted")
	start.Job.Fields = train.Fields.With(8, "started")
	end.Job.Fields = train.Fields.With(9, "ended")
	j, _ := mustApply(t, sample(t).WithRules(RulesJobFields), append(leasedJob(), submit, start, end)...).Job(train.ID)
	equal(t, "the fields", maps.Collect(j.Fields.All()), map[JobField]string{7: "submitted", 8: "started", 9: "ended"})
}

func TestRecordNamesItsGPUs(t *testing.T) {
	claimed := mustApply(t, sample(t).WithRules(RulesJobFields), create(9, "card", "numa1"), setInventories("card", inv(gpuClassName, 2)),
		claimOp(absent, alloc("card", gpuClassName, 1), alloc("numa1", "VCPU", 1)), lease(absent, 30))
	for name, c := range map[string]struct {
		s    *State
		want string
	}{
		"at its start":                    {mustApply(t, claimed, startTrain), "card"},
		"after its release":               {mustApply(t, claimed, startTrain, Release{[]UUID{job}}), "card"},
		"at the end of a run":             {mustApply(t, claimed, endTrain(JobDone)), "card"},
		"at an end after the lease's end": {mustApply(t, expire(t, claimed), endTrain(JobDone)), "card"},
		"under the older rules":           {mustApply(t, claimed.WithRules(RulesStoppingJobs), startTrain), ""},
	} {
		j, _ := c.s.Job(train.ID)
		equal(t, "the GPUs "+name, j.Fields.Get(FieldGPUs), c.want)
	}
}

func TestMissingRecordOfRetryMarksTheOldJob(t *testing.T) {
	consumer, retry := UUID{3: 2}, train // train's own ID is 0, which in RetriedAs means no retry
	retry.ID, retry.Fields = JobOf(consumer), train.Fields.With(FieldRetryOf, "00000001")
	claim := claimAs(train.Project, train.User, absent, 1)
	claim.Consumers[0].Consumer = consumer
	for user, want := range map[string]JobID{train.User: 2, "other": 0} {
		failure := EndJob{Job: JobSpec{ID: 1, Project: train.Project, User: user}, State: JobFailed, ExitCode: 1}
		restored := mustApply(t, sample(t).WithRules(RulesJobFields), claim, SetHold{Consumer: consumer, Lease: 30}, failure)
		for _, op := range []Op{StartJob{retry, consumer, "host"}, EndJob{Job: retry, Consumer: consumer, Machine: "host", State: JobDone}} {
			old, _ := mustApply(t, restored, op).Job(1)
			equal(t, "after "+op.Kind()+", the retry of the job of "+user, old.RetriedAs, want)
		}
	}
}

func TestJobThatSucceedsBeforeItLearnsOfItsCancellationIsDone(t *testing.T) {
	marked, release := mustApply(t, waitingJob(t).WithRules(RulesJobFields), startTrain, cancelTrain), Release{[]UUID{job}}
	equal(t, "after a success", outcome(mustApply(t, marked, endTrain(JobDone), release)), "done")
	equal(t, "after a failure", outcome(mustApply(t, marked, endTrain(JobFailed), release)), "canceled, canceled by ann")
}

func TestOldestRecordOfPersonWithMostEndedJobsIsDropped(t *testing.T) {
	ops := []Op{EndJob{Job: JobSpec{ID: 1, User: "ann"}, State: JobFailed, ExitCode: 1}}
	for id := JobID(maxEndedJobs); id > 1; id-- {
		ops = append(ops, EndJob{Job: JobSpec{ID: id, User: "bob"}, State: JobCanceled})
	}
	s := mustApply(t, New().WithRules(RulesJobFields), append(ops,
		EndJob{Job: JobSpec{ID: maxEndedJobs + 1, User: "bob"}, State: JobCanceled}, EndJob{Job: JobSpec{ID: maxEndedJobs + 2, User: "ann"}, State: JobCanceled})...)
	for id, want := range map[JobID]bool{1: true, maxEndedJobs: false, maxEndedJobs - 1: false, maxEndedJobs - 2: true, maxEndedJobs + 2: true} {
		_, kept := s.Job(id)
		equal(t, "job "+id.String()+" is kept", kept, want)
	}
}

func TestDismissJobs(t *testing.T) {
	waiting, dismiss := waitingJob(t).WithRules(RulesJobFields), DismissJobs{Jobs: []JobID{train.ID, 1}}
	unrecorded, dismissRun := mustApply(t, sample(t).WithRules(RulesJobFields), leasedJob()...), DismissJobs{Unrecorded: []StartJob{startTrain}}
	for name, c := range map[string]struct {
		s    *State
		want bool
	}{
		"a waiting job":       {mustApply(t, waiting, dismiss), false},
		"a failed job, twice": {mustApply(t, waiting, startTrain, endTrain(JobFailed), dismiss, dismiss), true},
		"a stopping job":      {mustApply(t, waiting, startTrain, cancelTrain, dismiss, endTrain(JobCanceled)), true},
		"a lost run":          {forgetExpired(t, mustApply(t, expire(t, unrecorded), dismissRun)), true},
	} {
		j, _ := c.s.Job(train.ID)
		equal(t, name+" is dismissed", j.Dismissed, c.want)
	}
	equal(t, "a run whose claim is gone", outcome(mustApply(t, unrecorded, Release{[]UUID{job}}, dismissRun)), "no record")
	equal(t, "a run that has ended meanwhile", outcome(mustApply(t, unrecorded, endTrain(JobFailed), dismissRun)), "failed, 3, claimed")
}

func TestCanceledByOwner(t *testing.T) {
	waiting, byOwner := waitingJob(t), CancelJobs{By: train.User, Jobs: []JobID{train.ID}}
	running := mustApply(t, waiting, startTrain)
	released, _ := applyChecked(t, running, Txn{Ops: []Op{Release{[]UUID{job}}}, Caller: &Caller{User: train.User, Action: writeConsumers}})
	for name, c := range map[string]struct {
		s    *State
		want bool
	}{
		"running": {running, false}, "canceled by another": {mustApply(t, waiting, cancelTrain), false}, "stopping for another": {mustApply(t, running, cancelTrain), false},
		"canceled": {mustApply(t, waiting, byOwner), true}, "stopping": {mustApply(t, running, byOwner), true}, "released": {released, true},
	} {
		j, _ := c.s.Job(train.ID)
		equal(t, name, c.s.CanceledByOwner(j), c.want)
	}
}

func TestJobToDropDoesNotDependOnNames(t *testing.T) {
	ann, bob, cyd := JobSpec{User: "ann"}, JobSpec{User: "bob"}, JobSpec{User: "cyd"}
	for name, c := range map[string]struct {
		ended []JobSpec // their IDs count down to 1
		want  JobID
	}{
		"the first name":             {[]JobSpec{cyd, bob, ann, ann}, 2},
		"the middle name":            {[]JobSpec{cyd, ann, bob, bob, bob, cyd}, 4},
		"the last name":              {[]JobSpec{ann, cyd, bob, cyd}, 3},
		"a tie":                      {[]JobSpec{bob, ann}, 1},
		"the start of another name":  {[]JobSpec{{User: "anna"}, ann, ann}, 2},
		"logins without users":       {[]JobSpec{{Login: "ann"}, {Login: "bob"}, {Login: "bob"}}, 2},
		"a user with several logins": {[]JobSpec{ann, {User: "bob", Login: "x"}, {User: "bob", Login: "y"}}, 2},
		"a name in two projects":     {[]JobSpec{ann, {Project: "p", User: "ann"}, {Project: "p", User: "ann"}}, 2},
	} {
		var ops []Op
		for i, spec := range c.ended {
			spec.ID = JobID(len(c.ended) - i) //nolint:gosec // small numbers
			ops = append(ops, EndJob{Job: spec, State: JobCanceled})
		}
		d := draft{tables: &mustApply(t, New().WithRules(RulesJobFields), ops...).tables}
		equal(t, "the job to drop with "+name, d.jobToDrop(), c.want)
	}
}

// After a restore, two retries of one job may run. Neither may lose its outcome.
func TestSecondUnrecordedRetryKeepsItsOutcome(t *testing.T) {
	end := func(id JobID, retryOf string) Op {
		return EndJob{Job: JobSpec{ID: id, Fields: train.Fields.With(FieldRetryOf, retryOf)}, State: JobCanceled}
	}
	s := mustApply(t, New().WithRules(RulesJobFields), end(1, ""), end(2, "00000001"), end(3, "00000001"), end(4, "00000009"))
	old, _ := s.Job(1)
	equal(t, "the retry", old.RetriedAs, 2)
	equal(t, "totals", s.JobTotals(), JobTotals{JobCanceled: 4})
}
