package tree

import (
	"fmt"
	"strings"
	"testing"
)

// train is the job whose claims are job and secondClaim.
var (
	train       = JobSpec{ID: JobOf(job), Project: "project", User: "user", Name: "train", Log: "/train.log"}
	secondClaim = testUUID(absent + 1)
	startTrain  = StartJob{train, job, "host"}
	cancelTrain = CancelJobs{By: "ann", Jobs: []JobID{train.ID}}
)

func endTrain(state JobState) EndJob {
	end := EndJob{Job: train, Consumer: job, Machine: "host", State: state}
	if state == JobFailed {
		end.ExitCode = 3
	}
	return end
}

// waitingJob returns a state in which train waits, and has a claim to start with.
func waitingJob(t *testing.T) *State {
	t.Helper()
	return mustApply(t, sample(t).WithRules(RulesStoppingJobs), append(leasedJob(), SubmitJob{Job: train})...)
}

// forgetExpired lets another lease run out a week later, which drops the older records of expired leases.
func forgetExpired(t *testing.T, s *State) *State {
	t.Helper()
	return applyAt(t, s, now+maxExpiredAge+1, claimOp(300, alloc("numa1", "VCPU", 1)), lease(300, 30), EndHolds{[]EndedHold{{testUUID(300), s.Revision() + 1}}})
}

// outcome describes the record of train, and what is left of its claim.
func outcome(s *State) string { return outcomeOf(s, job) }

// outcomeOf is like outcome for the job of any claim.
func outcomeOf(s *State, consumer UUID) string {
	j, ok := s.Job(JobOf(consumer))
	if !ok {
		return "no record"
	}
	parts := []string{j.State.String()}
	_, claimed := s.FindConsumer(consumer)
	_, expired := s.ExpiredClaim(consumer)
	for _, p := range []struct {
		has  bool
		text string
	}{
		{j.ExitCode != 0, fmt.Sprint(j.ExitCode)}, {j.Reason != "", j.Reason},
		{claimed, "claimed"}, {expired, "expired"}, {s.CanceledBy(consumer) != "", "marked by " + s.CanceledBy(consumer)},
	} {
		if p.has {
			parts = append(parts, p.text)
		}
	}
	return strings.Join(parts, ", ")
}

func TestJobTransitions(t *testing.T) {
	waiting := waitingJob(t)
	running := mustApply(t, waiting, startTrain)
	marked, expired := mustApply(t, running, cancelTrain), expire(t, running)
	lost, unrecorded := forgetExpired(t, expired), mustApply(t, sample(t).WithRules(RulesStoppingJobs), leasedJob()...)
	release, neverStarted := Release{[]UUID{job}}, EndJob{Job: train, State: JobFailed, ExitCode: 122, Reason: "no GPU"}
	removal := []Op{addUser("user", "user", 1), RemoveUser{"user", true}}
	byOtherClaim := endTrain(JobDone)
	byOtherClaim.Consumer = secondClaim
	after := func(s *State, ops ...Op) *State { return mustApply(t, s, ops...) }
	unreported := after(expired, SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, now)}})
	const released = "canceled, its claim was released by somebody"
	for _, c := range []struct {
		name string
		s    *State
		want string
	}{
		{"submitted", waiting, "waiting, claimed"},
		{"a claim that it did not start with is released", after(waiting, release), "waiting"},
		{"never started", after(waiting, release, neverStarted), "failed, 122, no GPU"},
		{"canceled while it waits", after(waiting, release, cancelTrain), "canceled, canceled by ann"},
		{"canceled, and its waiter gives up", after(waiting, release, cancelTrain, neverStarted), "canceled, canceled by ann"},
		{"started", running, "running, claimed"},
		{"started without a record", after(unrecorded, startTrain), "running, claimed"},
		{"done", after(running, endTrain(JobDone), release), "done"},
		{"failed", after(running, endTrain(JobFailed), release), "failed, 3"},
		{"timeout", after(running, endTrain(JobTimeout), release), "timeout"},
		{"interrupted", after(running, endTrain(JobCanceled), release), "canceled"},
		{"an outcome releases nothing", after(running, endTrain(JobDone)), "done, claimed"},
		{"an end is final", after(running, endTrain(JobDone), endTrain(JobFailed), cancelTrain, release), "done"},
		{"the outcome of another claim", after(running, byOtherClaim), "running, claimed"},
		{"the release of another claim", after(running, claimOp(absent+1, alloc("numa1", "VCPU", 1)), Release{[]UUID{secondClaim}}), "running, claimed"},
		{"its waiter gives up after the start", after(running, neverStarted), "running, claimed"},
		{"ended without a record", after(unrecorded, endTrain(JobDone), release), "done"},
		{"a restore has hidden its start", after(waiting, release, cancelTrain, endTrain(JobDone)), "done"},
		{"marked", marked, "running, claimed, marked by ann"},
		{"marked twice", after(marked, CancelJobs{By: "bob", Jobs: []JobID{train.ID}}), "running, claimed, marked by ann"},
		{"marked, and exits with a code", after(marked, endTrain(JobFailed), release), "canceled, canceled by ann"},
		{"marked, and released", after(marked, release), "canceled, canceled by ann"},
		{"marked, and its lease runs out", expire(t, marked), "canceled, canceled by ann"},
		{"marked without a record", after(unrecorded, CancelJobs{By: "ann", Claims: []CanceledClaim{{Consumer: job}}}, endTrain(JobDone), release), "canceled, canceled by ann"},
		{"canceled with a release", after(running, CancelJobs{By: "ann", Claims: []CanceledClaim{{job, true}}}), "canceled, canceled by ann"},
		{"expired", expired, "running, expired"},
		{"expired, and resumed", after(expired, Resume{job}), "running, claimed"},
		{"expired, and claimed anew", after(expired, leasedJob()...), "running, claimed"},
		{"expired, and its outcome arrives", after(expired, endTrain(JobFailed)), "failed, 3, expired"},
		{"expired, and canceled", after(expired, cancelTrain), "canceled, canceled by ann"},
		{"forgotten", lost, "lost"},
		{"lost, and canceled", after(lost, cancelTrain), "lost"},
		{"lost, and its outcome arrives", after(lost, endTrain(JobFailed)), "failed, 3"},
		{"released", after(running, release), released},
		{"released by an empty claim", after(running, claimOp(absent)), released},
		{"released after its expiry", after(expired, release), "lost"},
		{"released while it may be alive", after(unreported, release), released},
		{"released, and its outcome arrives", after(running, release, endTrain(JobFailed)), released},
		{"its user is removed while it waits", after(waiting, removal...), "canceled, canceled by somebody"},
		{"its user is removed while it runs", after(running, removal...), released},
		{"its user is removed after its expiry", after(expired, removal...), "lost"},
		{"its user is removed while it may be alive", after(unreported, removal...), released},
		{"its user is removed without a release", after(waiting, release, removal[0], RemoveUser{Name: "user"}), "canceled, canceled by somebody"},
	} {
		equal(t, c.name, outcome(c.s), c.want)
	}
	equal(t, "totals after a lost job turned up", after(lost, endTrain(JobDone), endTrain(JobDone)).JobTotals(), JobTotals{JobDone: 1, JobLost: 1})
}

func TestJobStartsOnce(t *testing.T) {
	waiting := mustApply(t, waitingJob(t), claimOp(absent+1, alloc("numa1", "VCPU", 1)), lease(absent+1, 30))
	running := mustApply(t, waiting, startTrain)
	want, _ := running.Job(train.ID)
	got, _ := applyAt(t, running, now+second, startTrain).Job(train.ID)
	equal(t, "the record after a repetition", *got, *want)
	equal(t, "a start with another claim", mustReject(t, running, StartJob{train, secondClaim, "host"}).Code, CodeCanceled)
	equal(t, "a start after the end", mustReject(t, running, endTrain(JobDone), startTrain).Code, CodeCanceled)
	equal(t, "a start after a cancellation", mustReject(t, waiting, cancelTrain, startTrain).Code, CodeCanceled)
}

func TestClaimGetsTheJobsNameIfFree(t *testing.T) {
	for want, s := range map[string]*State{"train": waitingJob(t), "": mustApply(t, waitingJob(t), SetName{OfConsumer, testUUID(guest), "train"})} {
		c, _ := mustApply(t, s, startTrain).FindConsumer(job)
		equal(t, "the claim's name", c.Name(), want)
	}
}

func TestInvalidJobOps(t *testing.T) {
	s := waitingJob(t)
	for name, c := range map[string]struct {
		op   Op
		want Code
	}{
		"a taken ID":             {SubmitJob{Job: train}, CodeConflict},
		"a long path":            {SubmitJob{Job: JobSpec{ID: 1, Log: strings.Repeat("x", maxJobTextBytes+1)}}, CodeInvalid},
		"a NUL":                  {SubmitJob{Job: JobSpec{ID: 1, Command: "a\x00"}}, CodeInvalid},
		"another job's claim":    {StartJob{JobSpec{ID: 1}, job, "host"}, CodeInvalid},
		"a claim without lease":  {StartJob{train, testUUID(guest), "host"}, CodeConsumerNotFound},
		"an end as lost":         {endTrain(JobLost), CodeInvalid},
		"an end as running":      {endTrain(JobRunning), CodeInvalid},
		"a failure with code 0":  {EndJob{Job: train, State: JobFailed}, CodeInvalid},
		"done without a start":   {EndJob{Job: train, State: JobDone}, CodeInvalid},
		"an end in the future":   {EndJob{Job: train, State: JobCanceled, Ago: -1}, CodeInvalid},
		"a cancellation by none": {CancelJobs{Jobs: []JobID{train.ID}}, CodeInvalid},
	} {
		equal(t, name, mustReject(t, s, c.op).Code, c.want)
	}
}

func jobTimes(s *State) []Time {
	j, _ := s.Job(train.ID)
	return []Time{j.Submitted, j.Started, j.Ended}
}

func TestJobTimes(t *testing.T) {
	running, end := applyAt(t, waitingJob(t), now+10, startTrain), endTrain(JobDone)
	end.Waited, end.Ran, end.Ago = 1, 2, 30
	ended := applyAt(t, running, now+100, end)
	equal(t, "times of a late outcome", jobTimes(ended), []Time{now, now + 10, now + 70})
	equal(t, "times of an end before the start", jobTimes(applyAt(t, running, now+20, end)), []Time{now, now + 10, now + 10})
	equal(t, "times without a record", jobTimes(applyAt(t, sample(t), now+100, end)), []Time{now + 67, now + 68, now + 70})

	expired := expire(t, running)
	lease, _ := expired.ExpiredClaim(job)
	equal(t, "the end of a lost job", jobTimes(applyAt(t, expired, now+3600*second, Release{[]UUID{job}}))[2], max(lease.Expired, now+10))

	b := ended.Batch()
	if _, err := b.ShiftTimes(now+95, Shift{By: -5, Since: now + 10}); err != nil {
		t.Fatal(err)
	}
	equal(t, "shifted times", jobTimes(b.State()), []Time{now, now + 5, now + 65})
	equal(t, "the check after a shift", b.State().Check(), nil)
	equal(t, "times in the earlier state", jobTimes(ended), []Time{now, now + 10, now + 70})
}

func TestRenumberedKeepsJobs(t *testing.T) {
	s := mustApply(t, waitingJob(t), startTrain, cancelTrain, SubmitJob{Job: JobSpec{ID: 1}}, EndJob{Job: JobSpec{ID: 2}, State: JobCanceled})
	restored, err := s.Renumbered(s.Revision(), func(_ string, g Generation) uint64 { return g.Generation })
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "the state", dump(restored), dump(s))
	equal(t, "records, and unfinished ones", fmt.Sprintln(restored.NumJobs()), "3 2\n")
}

func TestLimitsOfUnfinishedJobs(t *testing.T) {
	submit := func(id int, project, user string) SubmitJob {
		return SubmitJob{Job: JobSpec{ID: JobID(id), Project: project, User: user}} //nolint:gosec // small numbers
	}
	var ops []Op
	for id := range 50_000 {
		ops = append(ops, submit(id, fmt.Sprint("p", id/25_000), fmt.Sprint("u", id/10_000)))
	}
	code := func(s *State, ops ...Op) Code {
		_, code := applyChecked(t, s, Txn{Ops: ops})
		return code
	}
	user, cancel := mustApply(t, New(), ops[:10_000]...), CancelJobs{By: "ann", Jobs: []JobID{7}}
	equal(t, "beyond the user's limit", code(user, submit(50_000, "p0", "u0")), CodeTooManyJobs)
	equal(t, "another user of the project", code(user, submit(50_000, "p0", "other")), 0)
	equal(t, "after one has ended", code(user, cancel, submit(50_000, "p0", "u0")), 0)
	project := mustApply(t, user, ops[10_000:25_000]...)
	equal(t, "beyond the project's limit", code(project, submit(50_000, "p0", "other")), CodeTooManyJobs)
	all := mustApply(t, project, ops[25_000:]...)
	equal(t, "beyond the cluster's limit", code(all, submit(50_000, "other", "")), CodeTooManyJobs)
	equal(t, "after one has ended in another project", code(all, cancel, submit(50_000, "other", "")), 0)
}

func TestJobIsRetriedOnce(t *testing.T) {
	s := mustApply(t, New(), EndJob{Job: JobSpec{ID: 1}, State: JobCanceled}, SubmitJob{Job: JobSpec{ID: 2}, RetryOf: 1})
	old, _ := s.Job(1)
	equal(t, "the job that has replaced it", old.RetriedAs, 2)
	_, code := applyChecked(t, s, Txn{Ops: []Op{SubmitJob{Job: JobSpec{ID: 3}, RetryOf: 1}}})
	equal(t, "a second retry", code, CodeInvalid)
	_, code = applyChecked(t, s, Txn{Ops: []Op{SubmitJob{Job: JobSpec{ID: 3}, RetryOf: 2}}})
	equal(t, "the retry of a job that a restored backup has as waiting", code, 0)
	_, code = applyChecked(t, s, Txn{Ops: []Op{SubmitJob{Job: JobSpec{ID: 3}, RetryOf: 9}}})
	equal(t, "the retry of a job whose record is gone", code, 0)
}

func TestFirstEndedJobIsDropped(t *testing.T) {
	ops := []Op{SubmitJob{Job: JobSpec{ID: 0}}}
	for id := JobID(50_000); id > 0; id-- {
		ops = append(ops, EndJob{Job: JobSpec{ID: id}, State: JobCanceled, Ago: 50_000 - int64(id)}) // neither ID nor time is in log order
	}
	full := mustApply(t, New(), ops...)
	equal(t, "records, and unfinished ones, at the limit", fmt.Sprintln(full.NumJobs()), "50001 1\n")
	s := mustApply(t, full, CancelJobs{By: "ann", Jobs: []JobID{0}})
	for id, want := range map[JobID]bool{50_000: false, 49_999: true, 1: true, 0: true} {
		_, kept := s.Job(id)
		equal(t, "job "+id.String()+" is kept", kept, want)
	}
	equal(t, "totals", s.JobTotals(), JobTotals{JobCanceled: 50_001})
}

func TestJobRights(t *testing.T) {
	account := addUser("user", "user", 1)
	account.Project = "project"
	waiting := mustApply(t, waitingJob(t), account)
	running := mustApply(t, waiting, startTrain)
	revoke := SetUserToken{"user", "default", TokenHash{9}}
	startedLater := applyAt(t, mustApply(t, waiting, revoke), now+second, startTrain)
	var (
		owner     = &Caller{User: "user", Project: "project", Action: WriteOwnClaims, Token: account.Hash, Roles: account.Roles}
		revoked   = &Caller{User: "user", Project: "project", Action: WriteOwnJobs, Token: account.Hash, Roles: account.Roles}
		colleague = &Caller{User: "bob", Project: "project", Action: WriteOwnClaims}
		member    = &Caller{User: "bob", Project: "project", Action: WriteHolds}
		outsider  = &Caller{User: "user", Project: "other", Action: WriteHolds}
		agent     = &Caller{User: "agent:host", Action: WriteOwnHost}
		admin     = &Caller{User: "root", Action: writeConsumers}
	)
	other := JobSpec{ID: 1}
	cancelClaim := CancelJobs{By: "ann", Claims: []CanceledClaim{{Consumer: job}}}
	for _, c := range []struct {
		name    string
		s       *State
		op      Op
		allowed []*Caller
	}{
		{"submit", waiting, SubmitJob{Job: other}, []*Caller{owner, colleague, member, outsider, admin}},
		{"submit in the owner's name", waiting, SubmitJob{Job: JobSpec{ID: 1, Project: "project", User: "user"}}, []*Caller{owner, admin}},
		{"end a job without a record", waiting, EndJob{Job: other, State: JobCanceled}, []*Caller{owner, colleague, member, outsider, admin}},
		{"retry", mustApply(t, waiting, EndJob{Job: JobSpec{ID: 2, Project: "project", User: "user"}, State: JobCanceled}), SubmitJob{Job: other, RetryOf: 2}, []*Caller{owner, member, admin}},
		{"start", waiting, startTrain, []*Caller{owner, member, admin}},
		{"cancel a waiting job", waiting, cancelTrain, []*Caller{owner, member, admin}},
		{"end a waiting job", waiting, endTrain(JobDone), []*Caller{owner, member, admin}},
		{"cancel a running job", running, cancelTrain, []*Caller{owner, member, admin}},
		{"cancel a claim", running, cancelClaim, []*Caller{owner, member, admin}},
		{"dismiss a job", running, DismissJobs{Jobs: []JobID{train.ID}}, []*Caller{owner, member, admin}},
		{"end a running job", running, endTrain(JobDone), []*Caller{owner, revoked, member, admin}},
		{"end it after a revocation", mustApply(t, running, revoke), endTrain(JobDone), []*Caller{owner, revoked, member, admin}},
		{"end it again", mustApply(t, running, endTrain(JobDone)), endTrain(JobDone), []*Caller{owner, member, admin}},
		{"end it after its user's removal", mustApply(t, expire(t, running), RemoveUser{Name: "user"}), endTrain(JobDone), []*Caller{owner, revoked, member, admin}},
		{"end one that started after a revocation", startedLater, endTrain(JobDone), []*Caller{member, admin}},
		{"submit after a revocation", startedLater, SubmitJob{Job: other}, []*Caller{colleague, member, outsider, admin}},
	} {
		want := map[*Caller]bool{}
		for _, caller := range c.allowed {
			want[caller] = true
		}
		for _, caller := range []*Caller{owner, revoked, colleague, member, outsider, agent, admin} {
			_, code := applyChecked(t, c.s, Txn{Ops: []Op{c.op}, Caller: caller})
			if refused := code == CodeForbidden || code == CodeTokenRevoked; refused == want[caller] || (!refused && code != 0) {
				t.Errorf("%s, as %s of %q with %s: got the code %v, want allowed = %v", c.name, caller.User, caller.Project, caller.Action, code, want[caller])
			}
		}
	}
	s, _ := applyChecked(t, running, Txn{Ops: []Op{SubmitJob{Job: other}, Release{[]UUID{job}}}, Caller: member})
	j, _ := s.Job(other.ID)
	equal(t, "the owner of a new record", j.Project+" "+j.User, "project bob")
	equal(t, "after a member's release", outcome(s), "canceled, its claim was released by bob")
}

// TestJobHistories mixes the operations of one job with everything that makes or ends its claims. Check must hold,
// the job must start at most once, and its end must be final.
func TestJobHistories(t *testing.T) {
	for _, seed := range seeds(t) {
		c, first := newGenerator(seed), waitingJob(t)
		for range 50 {
			s, at := first, now
			for range 20 {
				at += pick[Time](c, 1, 1, 1, maxExpiredAge+1)
				ops := append(c.jobOps(s), pick(c, nil, nil, c.jobOps(s))...)
				next, _, err := s.Apply(at, Txn{Ops: ops}, nil)
				if err != nil {
					continue
				}
				before, _ := s.Job(train.ID)
				after, _ := next.Job(train.ID)
				started := !before.Consumer.IsZero()
				final := started && before.State.Ended() && before.State != JobLost
				if err := next.Check(); err != nil {
					t.Fatalf("seed %d: after %+v, Check = %v, want no error", seed, ops, err)
				}
				if started && after.Consumer != before.Consumer {
					t.Fatalf("seed %d: after %+v, the started job has the consumer %v, want %v", seed, ops, after.Consumer, before.Consumer)
				}
				if final && *after != *before {
					t.Fatalf("seed %d: after %+v, the ended job is %+v, want %+v", seed, ops, *after, *before)
				}
				s = next
			}
		}
	}
}

func (c *generator) jobOps(s *State) []Op {
	n := absent + c.IntN(2)
	consumer, end := testUUID(n), endTrain(pick(c, JobDone, JobFailed))
	end.Consumer = consumer
	hold, _ := s.HoldOf(consumer)
	start, expiry := []Op{StartJob{train, consumer, "host"}}, []Op{EndHolds{[]EndedHold{{consumer, hold.Revision}}}}
	return pick(c, start, start, start, expiry, expiry, expiry,
		[]Op{claimOp(n, alloc("numa1", "VCPU", 1)), lease(n, 30)}, []Op{claimOp(n)}, []Op{lease(n, 0)}, []Op{holdFor(n, 60)},
		[]Op{Reshape{Consumers: []ConsumerClaim{consumerClaim(n)}}}, []Op{Resume{consumer}}, []Op{Release{[]UUID{consumer}}},
		[]Op{end}, []Op{cancelTrain}, []Op{CancelJobs{By: "ann", Claims: []CanceledClaim{{consumer, c.rarely(2)}}}},
		[]Op{addUser("user", "user", 1), RemoveUser{"user", true}}, []Op{RemoveProvider{Provider: ByName("numa1")}})
}

func TestCancelJobsOnTimedClaim(t *testing.T) {
	timed := testUUID(300)
	for rules, wantKept := range map[Rules]bool{RulesStoppingJobs: false, RulesJobFields: true} {
		s := mustApply(t, sample(t).WithRules(rules), claimOp(300, alloc("numa1", "VCPU", 1)), SetHold{Consumer: timed, For: 60 * second})
		s = mustApply(t, s, CancelJobs{By: "root", Claims: []CanceledClaim{{Consumer: timed}}})
		if _, kept := s.FindConsumer(timed); kept != wantKept || (s.CanceledBy(timed) == "root") != wantKept {
			t.Errorf("rules %d: the claim is kept: %v, and canceled by %q; want it kept and marked: %v", rules, kept, s.CanceledBy(timed), wantKept)
		}
		if !wantKept {
			continue
		}
		if by := mustApply(t, s, Release{[]UUID{timed}}).CanceledBy(timed); by != "" {
			t.Errorf("after the release, the claim is canceled by %q, want no mark", by)
		}
	}
}

// An operator's job may have started with a record that another user has added under its ID.
func TestRightsToAJobMustExtendToItsClaim(t *testing.T) {
	for owner, want := range map[string]bool{train.User: true, "root": false} {
		s := mustApply(t, sample(t).WithRules(RulesNewest), SubmitJob{Job: train}, claimAs(train.Project, owner, absent, 1), lease(absent, 30), startTrain)
		for name, s := range map[string]*State{"running": s, "expired": expire(t, s)} {
			j, _ := s.Job(train.ID)
			for user, want := range map[string]bool{train.User: want, "root": false} {
				got := s.ReachesJob(&Caller{User: user, Project: train.Project, Action: WriteOwnClaims}, j)
				equal(t, fmt.Sprintf("%s reaches a job with the %s claim of %s", user, name, owner), got, want)
			}
		}
	}
}

func TestRecordHasTheWholeOutcome(t *testing.T) {
	end := endTrain(JobFailed)
	end.Reason, end.GPUUse = "out of memory", GPUUse{true, 80, 1024}
	want := Job{
		JobSpec: train, State: JobFailed, ExitCode: 3, Reason: end.Reason, Consumer: job, Machine: "host",
		Submitted: now, Started: now, Ended: now, EndNumber: 1, GPUUse: end.GPUUse,
	}
	for name, s := range map[string]*State{"running": mustApply(t, waitingJob(t), startTrain), "waiting": waitingJob(t), "missing": sample(t)} {
		got, _ := mustApply(t, s, end).Job(train.ID)
		equal(t, "the end of a "+name+" record", *got, want)
	}
}
