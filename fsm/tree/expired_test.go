package tree

import (
	"slices"
	"testing"
)

var job = testUUID(absent)

// expiredJob returns a state in which the lease of a job of user u has run out at the time now. The job
// began a minute earlier, and has an end.
func expiredJob(t *testing.T) *State {
	t.Helper()
	s := applyAt(t, sample(t).WithRules(RulesExpiredClaims), now-60*second,
		Claim{[]ConsumerClaim{{Consumer: job, Project: "p", User: "u", Allocations: []AllocationOf{alloc("numa1", "VCPU", 2)}}}},
		SetHold{job, 3600 * second, 30}, SetName{OfConsumer, job, "train"}, SetDetails{Consumer: job, Login: "eva", PID: 7})
	return mustApply(t, s, EndHolds{[]EndedHold{{job, s.Revision()}}})
}

func applyAt(t *testing.T, s *State, at Time, ops ...Op) *State {
	t.Helper()
	next, _, err := s.Apply(at, Txn{Ops: ops}, nil)
	if err == nil {
		err = next.Check()
	}
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func asUser(user string, ops ...Op) Txn {
	return Txn{Preconditions: []Precondition{{Kind: OwnClaims, Project: "p", User: user}}, Ops: ops}
}

func TestResumeSkipsCordonsAndLimits(t *testing.T) {
	s := mustApply(t, expiredJob(t), CordonProvider{Provider: ByName("host"), Reason: "fan"},
		SetLimit{"p", "VCPU", 0}, SetUserLimit{"u", "VCPU", 0}, SetUserLimit{"u", DurationClass, 10})
	s, _, err := s.Apply(now+second, asUser("u", Resume{job}), nil)
	if err != nil {
		t.Fatal(err)
	}
	c, _ := s.FindConsumer(job)
	hold, _ := c.Hold()
	details, _ := c.Details()
	equal(t, "start", c.CreatedAt(), now-60*second)
	equal(t, "hold", hold, Hold{Until: now + 3540*second, Lease: 30, Fence: s.Revision(), Revision: s.Revision()})
	equal(t, "name and login", c.Name()+" "+details.Login, "train eva")
	equal(t, "a second resumption after a release", mustReject(t, mustApply(t, s, Release{[]UUID{job}}), Resume{job}).Code, CodeConsumerNotFound)
	c, _ = mustApply(t, expiredJob(t), SetName{OfConsumer, testUUID(guest), "train"}, Resume{job}).FindConsumer(job)
	equal(t, "the name if another claim has taken it", c.Name(), "")
	held := []Precondition{{Kind: ConsumerHeld, Consumer: job, Project: "p"}}
	equal(t, "a resumption as a claim of its project", codeOf(expiredJob(t), Txn{Preconditions: held, Ops: []Op{Resume{job}}}), 0)
}

func TestResumeIsRejected(t *testing.T) {
	s := expiredJob(t)
	numa, _ := s.Find(ByName("numa1"))
	inventory, _ := numa.Inventory("VCPU")
	for name, c := range map[string]struct {
		s    *State
		at   Time
		txn  Txn
		want Code
	}{
		"without capacity":              {mustApply(t, s, claimOp(999, alloc("numa1", "VCPU", inventory.Capacity()-inventory.Used))), now, asUser("u", Resume{job}), CodeCapacityExceeded},
		"after a release":               {mustApply(t, s, Release{[]UUID{job}}), now, asUser("u", Resume{job}), CodeConsumerNotFound},
		"after a week":                  {s, now + maxExpiredAge + 1, asUser("u", Resume{job}), CodeConsumerNotFound},
		"beyond a duration limit":       {mustApply(t, s, SetUserLimit{"u", DurationClass, 3600}), now + 7200*second, asUser("u", Resume{job}), CodeConsumerNotFound},
		"for another user":              {s, now, asUser("v", Resume{job}), CodeForbidden},
		"released by another user":      {s, now, asUser("v", Release{[]UUID{job}}), CodeForbidden},
		"as a claim of another project": {s, now, Txn{Preconditions: []Precondition{{Kind: ConsumerHeld, Consumer: job, Project: "q"}}, Ops: []Op{Resume{job}}}, CodeConflict},
		"with an old generation":        {s, now, Txn{Preconditions: []Precondition{{Kind: ConsumerGeneration, Consumer: job, Project: "p"}}, Ops: []Op{Resume{job}}}, CodeConflict},
		"with more on a cordon": {mustApply(t, s, CordonProvider{Provider: ByName("host"), Reason: "fan"}), now,
			asUser("u", Resume{job}, Claim{[]ConsumerClaim{{Consumer: job, Allocations: []AllocationOf{alloc("numa1", "VCPU", 3)}}}}), CodeForbidden},
	} {
		_, _, err := c.s.Apply(c.at, c.txn, nil)
		if e, _ := err.(*Error); e == nil || e.Code != c.want { //nolint:errorlint // these errors are never wrapped
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestOldestExpiredClaimsAreForgotten(t *testing.T) {
	s := expiredJob(t)
	first, _ := s.ExpiredClaim(job)
	equal(t, "the record is within ResumableFrom", first.Hold.Fence >= s.ResumableFrom(), true)
	s = mustApply(t, s, create(9, "large", ""), setInventories("large", inv("VCPU", maxExpiredClaims)))
	var claims Claim
	var ended EndHolds
	ops := []Op{nil}
	for i := range maxExpiredClaims {
		consumer := UUID{0xff, byte(i >> 8), byte(i)}
		claims.Consumers = append(claims.Consumers, ConsumerClaim{Consumer: consumer, Allocations: []AllocationOf{alloc("large", "VCPU", 1)}})
		ops, ended.Holds = append(ops, SetHold{Consumer: consumer, Lease: 30}), append(ended.Holds, EndedHold{consumer, s.Revision() + 1})
	}
	ops[0] = claims
	s = applyAt(t, s, now+1, append(ops, ended)...)
	_, kept := s.ExpiredClaim(job)
	equal(t, "records, and whether the oldest is one", []any{s.NumExpiredClaims(), kept}, []any{maxExpiredClaims, false})
	equal(t, "ResumableFrom", s.ResumableFrom(), first.Hold.Fence+1)
}

func TestReportsOfUnclaimedUse(t *testing.T) {
	s, later := expiredJob(t), now+10*second
	report := func(uses ...UnclaimedUse) SetUnclaimed { return SetUnclaimed{ByName("host"), uses} }
	byDevice := UnclaimedUse{Job: true, PID: 8, Providers: []UUID{testUUID(3), testUUID(5)}}
	uses := func(s *State) []UnclaimedUse { return slices.Collect(s.UnclaimedRecords())[0].Uses }

	running := applyAt(t, s, later, report(byDevice, UnclaimedUse{Job: true, Consumer: testUUID(guest)}))
	equal(t, "the stored list", uses(running), []UnclaimedUse{{Job: true, Consumer: job, PID: 8, Providers: []UUID{testUUID(3)}, Since: later}})
	equal(t, "the same report is news", report(byDevice).IsNews(running, later+second), false)
	equal(t, "an empty report is news", report().IsNews(running, later+second), true)
	equal(t, "hosts with a list after the resumption", applyAt(t, running, later, Resume{job}).NumUnclaimedHosts(), 0)

	// Once the job is known to be gone, another one on its device is not charged to it.
	equal(t, "a report right after the expiry is news", report().IsNews(s, now+second), false)
	gone := applyAt(t, s, later, report())
	equal(t, "the consumer of a later job", uses(applyAt(t, gone, later, report(byDevice)))[0].Consumer, UUID{})
	equal(t, "the consumer by process ID", uses(applyAt(t, gone, later, report(UnclaimedUse{Job: true, PID: 7})))[0].Consumer, job)

	elsewhere := applyAt(t, s, later, SetUnclaimed{ByName("storage"), []UnclaimedUse{{Job: true, Consumer: job}}})
	equal(t, "the consumer that another host reports", uses(elsewhere)[0].Consumer, UUID{})

	_, _, err := s.Apply(now, Txn{Preconditions: []Precondition{{Kind: OwnHost, Provider: ByName("storage")}}, Ops: []Op{report()}}, nil)
	if e, _ := err.(*Error); e == nil || e.Code != CodeForbidden { //nolint:errorlint // these errors are never wrapped
		t.Errorf("a report by another host's agent: got %v, want forbidden", err)
	}
}

// A job from before RulesExpiredClaims has only this to tell that its record was released.
func TestRemovalOfUserReportsReleasedRecords(t *testing.T) {
	s := mustApply(t, expiredJob(t), addUser("u", "user", 1))
	equal(t, "records after a release that follows the removal", mustApply(t, s, RemoveUser{Name: "u"}, RemoveUser{"u", true}).NumExpiredClaims(), 0)
	_, touched := touchedBy(t, s, RemoveUser{Name: "u", Release: true})
	if got := touched.ReleasedExpired(); len(got) != 1 || got[0].Consumer != job {
		t.Errorf("got the released records %v, want that of %v", got, job)
	}
}

func TestRemovalOfUserReleasesOnlyTheirRecords(t *testing.T) {
	s, users := mustApply(t, sample(t).WithRules(RulesNewest), addUser("u", "user", 1)), []string{"v", "u", "v", "u"}
	for i, user := range users {
		s = mustApply(t, s, claimAs("p", user, 110+i, 1), lease(110+i, 30), EndHolds{[]EndedHold{{testUUID(110 + i), s.Revision() + 1}}})
	}
	s = mustApply(t, s, RemoveUser{Name: "u", Release: true})
	for i, user := range users {
		if _, got := s.ExpiredClaim(testUUID(110 + i)); got != (user == "v") {
			t.Errorf("record %d, of user %s: got kept = %t, want %t", i, user, got, !got)
		}
	}
}
