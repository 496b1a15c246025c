package tree

import (
	"strconv"
	"testing"
)

// trainPart returns one of three parts of train.
func trainPart(n int) JobSpec {
	spec := train
	spec.Fields = spec.Fields.With(FieldMaxParts, "3").With(FieldPart, strconv.Itoa(n))
	return spec
}

func startPart(n int, consumer UUID) StartJob { return StartJob{trainPart(n), consumer, "host"} }

// endPart returns the outcome of a part, which is interrupted if it has timed out.
func endPart(n int, state JobState) EndJob {
	end := endTrain(state)
	end.Job = trainPart(n)
	if state == JobTimeout {
		end.Job.Fields = end.Job.Fields.With(FieldInterrupted, "1")
	}
	return end
}

func TestPartsOfAJob(t *testing.T) {
	after := func(s *State, ops ...Op) *State { return mustApply(t, s, ops...) }
	release, drain, timeout := Release{[]UUID{job}}, InterruptJobs(cancelTrain), endPart(1, JobTimeout)
	unrecorded := after(sample(t).WithRules(RulesJobFields), leasedJob()...)
	running := after(unrecorded, SubmitJob{Job: trainPart(1)}, startPart(1, job))
	between := after(running, timeout)
	for name, c := range map[string]struct {
		s    *State
		want string
	}{
		"a timeout":                         {between, "2 waiting"},
		"a repeated timeout":                {after(between, timeout), "2 waiting"},
		"a timeout without a record":        {after(unrecorded, timeout), "2 waiting"},
		"a timeout of the last part":        {after(unrecorded, startPart(3, job), endPart(3, JobTimeout)), "3 timeout"},
		"a timeout after a cancellation":    {after(running, cancelTrain, timeout), "1 canceled"},
		"a timeout of a removed user":       {after(running, addUser("user", "user", 1), RemoveUser{"user", false}, timeout), "1 timeout"},
		"a failure":                         {after(running, endPart(1, JobFailed)), "1 failed"},
		"a release":                         {after(running, release, timeout), "1 canceled"},
		"a cancellation between parts":      {after(between, cancelTrain, timeout), "2 canceled"},
		"a late success":                    {after(between, endPart(1, JobDone)), "1 done"},
		"a success after the next start":    {after(between, startPart(2, job), endPart(1, JobDone)), "2 running"},
		"a waiter that gives up too late":   {after(between, EndJob{Job: trainPart(1), State: JobFailed, ExitCode: 125}), "2 waiting"},
		"a later start after a restore":     {after(running, startPart(3, job)), "3 running"},
		"a drain":                           {after(running, drain, drain, endPart(1, JobCanceled), release, endPart(1, JobCanceled)), "2 waiting"},
		"a drain between parts":             {after(between, drain), "2 waiting"},
		"a drain of a part that succeeds":   {after(running, drain, endPart(1, JobDone)), "1 done"},
		"a drain of a canceled job":         {after(running, cancelTrain, drain, endPart(1, JobCanceled)), "1 canceled"},
		"a drain and a cancellation":        {after(running, drain, cancelTrain, endPart(1, JobCanceled)), "1 canceled"},
		"a drain of a part that is gone":    {after(expire(t, running), drain), "2 waiting"},
		"a drain of a silent part":          {expire(t, after(running, drain)), "1 running"},
		"a drain of the last part":          {after(unrecorded, startPart(3, job), drain, endPart(3, JobCanceled)), "3 canceled"},
		"a drain of a silent last part":     {expire(t, after(unrecorded, startPart(3, job), drain)), "3 canceled"},
		"a drain before the last part":      {after(between, startPart(2, job), endPart(2, JobTimeout), drain), "3 waiting"},
		"a cancellation during a drain":     {after(running, drain, cancelTrain), "1 running"},
		"a drain and the user's removal":    {after(running, drain, addUser("user", "user", 1), RemoveUser{"user", false}, endPart(1, JobCanceled)), "1 canceled"},
		"a part that cancels itself":        {after(running, endPart(1, JobCanceled)), "1 canceled"},
		"a failure that names no part":      {after(running, endTrain(JobFailed)), "1 failed"},
		"an interruption without a start":   {after(between, EndJob{Job: endPart(2, JobTimeout).Job, State: JobCanceled}), "2 canceled"},
		"a success of a much earlier part":  {after(between, startPart(2, job), endPart(2, JobTimeout), endPart(1, JobDone)), "3 waiting"},
		"a later end after a cancellation":  {after(running, cancelTrain, endPart(2, JobTimeout)), "2 canceled"},
		"a forced drain":                    {after(running, drain, release), "1 running"},
		"a forced drain and the outcome":    {after(running, drain, release, endPart(1, JobCanceled)), "2 waiting"},
		"a forced drain and a cancellation": {after(running, drain, release, cancelTrain), "1 canceled"},
	} {
		j, _ := c.s.Job(train.ID)
		equal(t, "the part and the state after "+name, j.Fields.Get(FieldPart)+" "+j.State.String(), c.want)
	}
	dependent := trainPart(1)
	dependent.After = "prepare"
	j, _ := after(unrecorded, SubmitJob{Job: dependent}, startPart(1, job), drain, endPart(1, JobCanceled)).Job(train.ID)
	equal(t, "the second part of a job with a predecessor", j.JobSpec, trainPart(2))
	equal(t, "a second start of a part", mustReject(t, between, startPart(1, job)).Code, CodeCanceled)
	equal(t, "a later part of a canceled job", mustReject(t, between, cancelTrain, startPart(3, job)).Code, CodeCanceled)
	equal(t, "a part after the last one", mustReject(t, unrecorded, startPart(3, job), endPart(3, JobTimeout), startPart(4, job)).Code, CodeCanceled)
}

// If the next part started any earlier, both parts could run at the same time.
func TestPartStopsByItsEndAndGraceAndLease(t *testing.T) {
	release, drain := Release{[]UUID{job}}, InterruptJobs(cancelTrain)
	endless := mustApply(t, sample(t).WithRules(RulesJobFields), append(leasedJob(), startPart(1, job))...)
	limited := applyAt(t, endless, now+1, holdOp(absent, 100, 30), SetHoldTerms{job, HoldTerms{Grace: 5}})
	for name, c := range map[string]struct {
		s    *State
		want Time
	}{
		"a running part":              {limited, now + 135*second + 1},
		"an expired part":             {expire(t, limited), now + 135*second + 1},
		"a released part":             {mustApply(t, limited, drain, release), now + 136*second},
		"a part that is drained anew": {mustApply(t, limited, drain, release, drain), now + 136*second},
		"a part without a time limit": {mustApply(t, endless, drain, release), 0},
	} {
		j, _ := c.s.Job(train.ID)
		equal(t, "the latest stop of "+name, c.s.PartStopsBy(j), c.want)
	}
}
