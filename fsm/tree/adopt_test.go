package tree

import "testing"

// ownerlessJob returns a state with a job that has no user.
func ownerlessJob(t *testing.T) *State {
	t.Helper()
	return mustApply(t, sample(t).WithRules(RulesHolders),
		Claim{[]ConsumerClaim{{Consumer: job, Allocations: []AllocationOf{alloc("numa1", "VCPU", 2)}}}},
		SetHold{job, 3600 * second, 30}, SetDetails{Consumer: job, Login: "eva"})
}

func TestAdoptionChangesOnlyTheUser(t *testing.T) {
	s := mustApply(t, ownerlessJob(t), SetUserLimit{EveryUser, "VCPU", 1})
	want, _ := s.HoldOf(job)
	s = applyAt(t, s, now+second, AdoptClaims{"max", []UUID{job, testUUID(guest)}}, AdoptClaims{"pia", []UUID{job}})
	c, _ := s.FindConsumer(job)
	hold, _ := c.Hold()
	details, _ := c.Details()
	other, _ := s.FindConsumer(testUUID(guest))
	equal(t, "user and login", c.User()+" "+details.Login, "max eva")
	equal(t, "hold", hold, want)
	equal(t, "start", c.CreatedAt(), now)
	equal(t, "the user of another's claim", other.User(), "user")
}

func TestAdoptionOfAnExpiredClaim(t *testing.T) {
	s := ownerlessJob(t)
	s = mustApply(t, s, EndHolds{[]EndedHold{{job, s.Revision()}}}, AdoptClaims{"max", []UUID{secondClaim, job}}, AdoptClaims{"pia", []UUID{job}}, Resume{job})
	c, _ := s.FindConsumer(job)
	equal(t, "user", c.User(), "max")
}

func TestDefaultLimitsSpareOperators(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesHolders), addUser("batch", "scheduler", 1), SetUserLimit{EveryUser, "VCPU", 1})
	limited := func(ops ...Op) bool {
		t.Helper()
		next := mustApply(t, s, ops...)
		enforced := next.CheckUserLimit("batch", "VCPU", 2) != nil
		equal(t, "a limit is reported", len(next.UserLimitsOf("batch")) > 0, enforced)
		return enforced
	}
	operator := SetOperator{"batch", true}
	equal(t, "limited without the right", limited(SetOperator{User: "batch"}), true)
	equal(t, "limited with the right", limited(operator), false)
	equal(t, "limited in a new project", limited(operator, UpdateUser{Name: "batch", Project: "p"}), false)
	equal(t, "limited with new roles", limited(operator, UpdateUser{Name: "batch", Roles: []string{"user"}}), true)
	equal(t, "limited by their own limit", limited(operator, SetUserLimit{"batch", "VCPU", 1}), true)
}

func TestConfinedCallerCannotBecomeAnOperator(t *testing.T) {
	ann := &Caller{User: "ann", Action: WriteOwnClaims}
	for op, want := range map[SetOperator]bool{{"ann", false}: true, {"ann", true}: false, {"bob", false}: false} {
		equal(t, Summary(op), ann.MaySend(op), want)
	}
}

func TestRemovedUserResumesOnlyAJobThatMayRun(t *testing.T) {
	user := addUser("u", "user", 1)
	gone := SetUnclaimed{Host: ByName("host")}
	running := SetUnclaimed{ByName("host"), []UnclaimedUse{{Job: true, Consumer: job}}}
	for name, c := range map[string]struct {
		rules   Rules
		reports []Op
		want    Code
	}{
		"no report":         {RulesHolders, nil, 0},
		"gone":              {RulesHolders, []Op{gone}, CodeTokenRevoked},
		"seen after all":    {RulesHolders, []Op{gone, running}, 0},
		"gone, under fifth": {RulesExpiredClaims, []Op{gone}, 0},
	} {
		s := applyAt(t, expiredJob(t).WithRules(c.rules), now+settleAfter, append(c.reports, user, RemoveUser{Name: "u"})...)
		caller := &Caller{User: "u", Project: "lab", Action: WriteOwnJobs, Token: user.Hash, Roles: user.Roles}
		_, got := applyChecked(t, s, Txn{Ops: []Op{Resume{job}}, Caller: caller})
		equal(t, name, got, c.want)
		equal(t, name+", by a user who may claim", codeOf(s, Txn{Ops: []Op{Resume{job}}, Caller: &Caller{User: "u", Project: "p", Action: WriteOwnClaims}}), 0)
	}
}
