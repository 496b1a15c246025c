package tree

import (
	"errors"
	"strings"
	"testing"
)

func claimAs(project, user string, consumer int, cpus int64) Claim {
	return Claim{[]ConsumerClaim{{Consumer: testUUID(consumer), Project: project, User: user, Allocations: []AllocationOf{alloc("numa1", "VCPU", cpus)}}}}
}

func holdOp(consumer int, seconds int64, lease uint32) SetHold {
	return SetHold{testUUID(consumer), seconds * second, lease}
}

// applyAfter applies a transaction some seconds after now, and returns the next state or the rejection.
func applyAfter(t *testing.T, s *State, seconds Time, txn Txn) (*State, *Error) {
	t.Helper()
	next, _, err := s.Apply(now+seconds*second, txn, nil)
	if err != nil {
		rejected, _ := errors.AsType[*Error](err)
		return nil, rejected
	}
	if err := next.Check(); err != nil {
		t.Fatal(err)
	}
	return next, nil
}

func TestDetails(t *testing.T) {
	job, details := testUUID(110), Details{Login: "eva", Host: "gpu-1", PID: 7, Command: "python train.py"}
	s := mustApply(t, sample(t), claimAs("", "", 110, 1), SetDetails{job, details, now - 5, false})
	c, _ := s.FindConsumer(job)
	got, _ := c.Details()
	equal(t, "details", got, details)
	equal(t, "person", c.Person(), "eva")
	equal(t, "start of a new claim", c.CreatedAt(), now-5)

	c, _ = mustApply(t, s, SetDetails{job, details, now - 50, false}).FindConsumer(job)
	equal(t, "start of an existing claim", c.CreatedAt(), now-5)
	c, _ = mustApply(t, sample(t), claimAs("", "", 110, 1), SetDetails{job, details, now + 5, false}).FindConsumer(job)
	equal(t, "start in the future", c.CreatedAt(), now)

	equal(t, "after OnlyNew", mustApply(t, s, SetDetails{Consumer: job, OnlyNew: true}).NumDetails(), 1)
	equal(t, "after a resize", mustApply(t, s, claimAs("", "", 110, 2)).NumDetails(), 1)
	equal(t, "after a takeover", mustApply(t, s, claimAs("", "bob", 110, 1)).NumDetails(), 0)
	equal(t, "after a release", mustApply(t, s, Release{[]UUID{job}}).NumDetails(), 0)
	for _, bad := range []Details{{Login: "\xff"}, {Host: "a\x00"}, {Command: strings.Repeat("x", MaxDetailBytes+1)}} {
		if _, e := applyAfter(t, s, 0, Txn{Ops: []Op{SetDetails{Consumer: job, Details: bad}}}); e == nil || e.Code != CodeInvalid {
			t.Errorf("%+v: got %v, want invalid", bad, e)
		}
	}
}

func TestOwnClaims(t *testing.T) {
	s := mustApply(t, sample(t), claimAs("ml", "eva", 110, 1), holdOp(110, 60, 0), claimAs("ml", "max", 111, 1), holdOp(111, 60, 0))
	eva := []Precondition{{Kind: OwnClaims, Project: "ml", User: "eva"}}
	for consumer, allowed := range map[int]bool{110: true, 111: false} {
		id := testUUID(consumer)
		for _, op := range []Op{
			Release{[]UUID{id}}, holdOp(consumer, 5, 0), claimAs("ml", "eva", consumer, 1),
			SetName{OfConsumer, id, "x"}, SetDetails{Consumer: id, Login: "x"},
		} {
			if _, e := applyAfter(t, s, 0, Txn{Preconditions: eva, Ops: []Op{op}}); allowed != (e == nil) || e != nil && e.Code != CodeForbidden {
				t.Errorf("%s: got %v, want allowed = %v", Summary(op), e, allowed)
			}
		}
	}
}

func TestUserLimits(t *testing.T) {
	s := mustApply(t, sample(t), claimAs("a", "ann", 110, 1), SetUserLimit{EveryUser, "VCPU", 1}, SetUserLimit{"ann", "VCPU", 2})
	_, e := applyAfter(t, s, 0, Txn{Ops: []Op{claimAs("b", "ann", 111, 2)}})
	equal(t, "across projects", *e.Limit, BeyondLimit{User: "ann", Class: "VCPU", Limit: 2, Used: 1, More: 2})
	_, e = applyAfter(t, s, 0, Txn{Ops: []Op{claimAs("b", "bob", 111, 2)}})
	equal(t, "the default", *e.Limit, BeyondLimit{User: "bob", Class: "VCPU", Limit: 1, More: 2})
	mustApply(t, s, claimAs("b", "ann", 111, 1), claimAs("b", "", 112, 2))
	if _, e := applyAfter(t, s, 0, Txn{Preconditions: []Precondition{{Kind: BeyondLimits}}, Ops: []Op{claimAs("b", "bob", 111, 2)}}); e != nil {
		t.Errorf("with BeyondLimits: %v", e)
	}
	equal(t, "ann's", s.UserLimitsOf("ann"), []UserLimit{{"ann", "VCPU", 2, 1, false}})
	equal(t, "bob's", s.UserLimitsOf("bob"), []UserLimit{{"bob", "VCPU", 1, 0, true}})
}

// An operation counts by its net effect on each user.
func TestUserAtLimitMovesResources(t *testing.T) {
	s := mustApply(t, sample(t), claimAs("a", "ann", 110, 2), claimAs("a", "bob", 111, 1), SetUserLimit{EveryUser, "VCPU", 2})
	for name, c := range map[string]struct {
		other   ConsumerClaim
		cpus    int64 // of ann's new claim
		allowed bool
	}{
		"all of a released claim":    {ConsumerClaim{Consumer: testUUID(110)}, 2, true},
		"more than a released claim": {ConsumerClaim{Consumer: testUUID(110)}, 3, false},
		"what a claim gives up":      {claimAs("a", "ann", 110, 1).Consumers[0], 1, true},
		"more than a claim gives up": {claimAs("a", "ann", 110, 1).Consumers[0], 2, false},
		"another user's claim":       {ConsumerClaim{Consumer: testUUID(111)}, 1, false},
	} {
		added := claimAs("a", "ann", 112, c.cpus).Consumers[0]
		for _, consumers := range [][]ConsumerClaim{{c.other, added}, {added, c.other}} {
			_, e := applyAfter(t, s, 0, Txn{Ops: []Op{Claim{consumers}}})
			if c.allowed != (e == nil) || e != nil && e.Limit == nil {
				t.Errorf("%s: got %v, want the limit to allow it: %v", name, e, c.allowed)
			}
		}
	}
}

func TestLongestDuration(t *testing.T) {
	const timed, leased, old, colleagues, fresh = 110, 111, 112, 113, 114
	s := mustApply(t, sample(t).WithRules(RulesNewest),
		claimAs("ml", "ann", old, 1), holdOp(old, 1000, 0), claimAs("ml", "bob", colleagues, 1), holdOp(colleagues, 1000, 0))
	s = mustApply(t, s, SetUserLimit{"ann", DurationClass, 100}, SetInventories{ByName("numa1"), []InventoryOf{inv("VCPU", 64)}},
		claimAs("ml", "ann", timed, 1), holdOp(timed, 50, 0), claimAs("ml", "ann", leased, 1), holdOp(leased, 0, 30))
	ann := []Precondition{{Kind: OwnHolds, Project: "ml", User: "ann"}}
	for _, c := range []struct {
		name     string
		ops      []Op
		consumer int
		until    Time // in seconds after the start; 0 if rejected
	}{
		{"a new claim", []Op{claimAs("ml", "ann", fresh, 1), holdOp(fresh, 100, 0)}, fresh, 140},
		{"a new claim that is too long", []Op{claimAs("ml", "ann", fresh, 1), holdOp(fresh, 101, 0)}, fresh, 0},
		{"an extension", []Op{holdOp(timed, 60, 0)}, timed, 100},
		{"an extension that is too long", []Op{holdOp(timed, 61, 0)}, timed, 0},
		{"a resize keeps the start", []Op{claimAs("ml", "ann", timed, 2), holdOp(timed, 61, 0)}, timed, 0},
		{"a lease in place of the end", []Op{holdOp(timed, 0, 30)}, timed, 100},
		{"a job's extension that is too long", []Op{holdOp(leased, 61, 30)}, leased, 0},
		{"a job claims again", []Op{claimAs("ml", "ann", fresh, 1), holdOp(fresh, 0, 30), SetDetails{Consumer: testUUID(fresh), Started: now}}, fresh, 100},
		{"a claim from before the limit is shortened", []Op{holdOp(old, 500, 0)}, old, 540},
		{"a claim from before the limit is extended", []Op{holdOp(old, 961, 0)}, old, 0},
		{"a colleague's long claim is taken over", []Op{claimAs("ml", "ann", colleagues, 1)}, colleagues, 0},
	} {
		next, e := applyAfter(t, s, 40, Txn{Preconditions: ann, Ops: c.ops})
		if e != nil {
			if c.until != 0 || e.Code != CodeLimitExceeded || e.Limit.Class != DurationClass {
				t.Errorf("%s: got rejection %v; want an end after %d s, or the duration limit if that is 0", c.name, e, c.until)
			}
			continue
		}
		if h, _ := next.HoldOf(testUUID(c.consumer)); h.Until != now+c.until*second {
			t.Errorf("%s: ends after %d s, want %d", c.name, (h.Until-now)/second, c.until)
		}
	}

	h, _ := s.HoldOf(testUUID(leased))
	equal(t, "a job's end", h.Until, now+100*second)
	equal(t, "overdue while it may stop", s.Overdue(testUUID(leased), h, now+190*second), false)
	equal(t, "overdue after that", s.Overdue(testUUID(leased), h, now+191*second), true)
}

func TestCallerMustKeepTheAccount(t *testing.T) {
	ann := &Caller{User: "ann", Project: "ml", Action: WriteOwnClaims, Token: TokenHash{1}, Roles: []string{"user"}}
	s := mustApply(t, sample(t).WithRules(RulesExpiredClaims), AddUser{"ann", "ml", []string{"user"}, "t", ann.Token}, claimAs("ml", "ann", 110, 1), holdOp(110, 0, 60))
	for want, change := range map[Code]Op{CodeTokenRevoked: SetUserToken{"ann", "t", TokenHash{2}}, CodeAccountChanged: UpdateUser{Name: "ann", Project: "web"}} {
		changed := mustApply(t, s, change)
		if _, e := applyAfter(t, changed, 1, Txn{Ops: []Op{holdOp(110, 60, 0)}, Caller: ann}); e == nil || e.Code != want {
			t.Errorf("an extension after %s: got %v, want %v", change.Kind(), e, want)
		}
		if _, e := applyAfter(t, changed, 1, Txn{Ops: []Op{Release{[]UUID{testUUID(110)}}}, Caller: ann}); e != nil {
			t.Errorf("the release of a job after %s: got %v, want success", change.Kind(), e)
		}
	}
}

func TestRangeOfUserLimits(t *testing.T) {
	s := New().WithRules(RulesNewest)
	for limit, want := range map[SetUserLimit]Code{
		{"ann", "VCPU", 0}: 0, {"ann", "VCPU", maxLimitAmount}: 0, {"ann", DurationClass, 1}: 0, {"ann", DurationClass, maxDurationSeconds}: 0,
		{"ann", DurationClass, NoLimit}: 0, {"ann", "VCPU", NoLimit - 1}: CodeInvalid, {"ann", "VCPU", maxLimitAmount + 1}: CodeInvalid,
		{"ann", DurationClass, 0}: CodeInvalid, {"ann", DurationClass, maxDurationSeconds + 1}: CodeInvalid,
		{"ann", IdleClass, maxDurationSeconds + 1}: CodeInvalid, {"", "VCPU", 1}: CodeInvalid, {"a\x00", "VCPU", 1}: CodeInvalid, {"\xff", "VCPU", 1}: CodeInvalid,
	} {
		equal(t, Summary(limit), codeOf(s, Txn{Ops: []Op{limit}}), want)
	}
}
