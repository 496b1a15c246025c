package tree

import (
	"errors"
	"testing"
)

var idleLimit = SetUserLimit{EveryUser, IdleClass, 7200}

const idleReason = "its GPUs were idle for more than 2h, and another job was waiting"

// noticedJob returns a state in which train runs and has a notice, and the revision of its hold.
func noticedJob(t *testing.T) (*State, uint64) {
	t.Helper()
	s := mustApply(t, waitingJob(t), startTrain, idleLimit)
	before, _ := s.HoldOf(job)
	s = mustApply(t, s, GiveIdleNotice{job, before.Revision})
	want := before
	want.IdleStop = now + IdleNoticeSeconds*second
	if got, _ := s.HoldOf(job); got != want {
		t.Fatalf("got the hold %+v, want %+v", got, want)
	}
	return s, before.Revision
}

func TestIdleStop(t *testing.T) {
	s, revision := noticedJob(t)
	s = mustApply(t, s, StopIdle{Consumer: job, Revision: revision})
	if got, want := outcome(s), "running, claimed, marked by the idle limit"; got != want {
		t.Errorf("after the stop: got %q, want %q", got, want)
	}
	for _, late := range []Op{SetHold{Consumer: job, Lease: 30}, WithdrawIdleNotice{job, true}} {
		_, _, err := s.Apply(now, Txn{Ops: []Op{late}}, nil)
		if e, ok := errors.AsType[*Error](err); !ok || e.Code != CodeCanceled {
			t.Errorf("%s after the stop: got %v, want %v", late.Kind(), err, CodeCanceled)
		}
	}
	for name, ops := range map[string][]Op{
		"its outcome":          {endTrain(JobFailed), Release{[]UUID{job}}},
		"the end of its lease": {EndHolds{[]EndedHold{{job, revision}}}},
		"a cancellation":       {cancelTrain, Release{[]UUID{job}}},
	} {
		if got, want := outcome(mustApply(t, s, ops...)), "timeout, "+idleReason; got != want {
			t.Errorf("after %s: got %q, want %q", name, got, want)
		}
	}
}

func TestEarlierChangeWinsOverIdleStop(t *testing.T) {
	s, revision := noticedJob(t)
	for name, ops := range map[string][]Op{
		"extension":                    {SetHold{Consumer: job, For: 60 * second, Lease: 30}},
		"extension and a stale notice": {SetHold{Consumer: job, Lease: 30}, GiveIdleNotice{job, revision}},
		"objection and a stale notice": {WithdrawIdleNotice{job, true}, GiveIdleNotice{job, revision}},
		"withdrawal":                   {WithdrawIdleNotice{Consumer: job}},
		"removal of the limit":         {SetUserLimit{EveryUser, IdleClass, NoLimit}},
		"expiry and resumption":        {EndHolds{[]EndedHold{{job, revision}}}, Resume{job}},
		"cancellation":                 {cancelTrain},
	} {
		next := mustApply(t, mustApply(t, s, ops...), StopIdle{Consumer: job, Revision: revision}, StopIdle{job, revision, true})
		if _, claimed := next.FindConsumer(job); !claimed || next.IdleReason(job) != "" {
			t.Errorf("%s: got %q, want a claim that is not stopped for idleness", name, outcome(next))
		}
	}
}

func TestIdleLimitIsChecked(t *testing.T) {
	for name, c := range map[string]struct {
		rules   Rules
		seconds int64
		ok      bool
	}{
		"15 minutes": {RulesStoppingJobs, 900, true}, "less": {RulesStoppingJobs, 899, false}, "as an earlier release": {RulesHolders, 900, false},
	} {
		_, _, err := sample(t).WithRules(c.rules).Apply(now, Txn{Ops: []Op{SetUserLimit{"ann", IdleClass, c.seconds}}}, nil)
		if (err == nil) != c.ok {
			t.Errorf("%s: got %v, want success: %t", name, err, c.ok)
		}
	}
}

func TestIdleLimitReleasesOnlyATimedClaimThatItHasStopped(t *testing.T) {
	timed := mustApply(t, sample(t).WithRules(RulesNewest), idleLimit, claimOp(absent, alloc("numa1", "VCPU", 1)), holdFor(absent, 9000))
	revision := timed.Revision()
	notice, stop, grow := GiveIdleNotice{job, revision}, StopIdle{Consumer: job, Revision: revision}, claimOp(absent, alloc("numa1", "VCPU", 2))
	leased := mustApply(t, sample(t).WithRules(RulesNewest), append(leasedJob(), idleLimit)...)
	for name, c := range map[string]struct {
		s        *State
		released bool
	}{
		"a stopped claim":             {mustApply(t, timed, notice, stop), true},
		"a stopped lease":             {mustApply(t, leased, notice, stop), false},
		"a claim with only a notice":  {mustApply(t, timed, notice), false},
		"a claim without a notice":    {mustApply(t, timed, stop), false},
		"a claim that has changed":    {mustApply(t, timed, notice, stop, grow), false},
		"a notice before a change":    {mustApply(t, timed, notice, grow, StopIdle{Consumer: job, Revision: revision + 1}), false},
		"a claim that a person stops": {mustApply(t, timed, CancelJobs{By: "ann", Claims: []CanceledClaim{{Consumer: job}}}), false},
	} {
		_, kept := mustApply(t, c.s, StopIdle{job, revision, true}).FindConsumer(job)
		equal(t, name+" is released", !kept, c.released)
	}
	equal(t, "the reason after a change", mustApply(t, timed, notice, grow, StopIdle{Consumer: job, Revision: revision + 1}).IdleReason(job), "")
	permanent, _ := timed.FindConsumer(testUUID(guest))
	equal(t, "the idle limit of a claim without an end", permanent.IdleLimit(), 0)
}
