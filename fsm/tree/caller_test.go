package tree

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// codeOf returns the code with which a transaction is rejected, or 0. Unlike applyChecked, it is fast enough for large tables.
func codeOf(s *State, txn Txn) Code {
	_, _, err := s.Apply(now, txn, nil)
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

func callerOf(account AddUser, action string) *Caller {
	return &Caller{User: account.Name, Project: account.Project, Action: action, Token: account.Hash, Roles: account.Roles}
}

func TestKindsThatACallerMaySend(t *testing.T) {
	ofJobs := []Op{Release{}, MarkUnused{}, Resume{}, EndJob{}}
	ofUsers := append([]Op{
		Claim{}, SetHold{}, SetHoldTerms{}, SetOuter{}, SetDetails{}, SetName{Of: OfConsumer}, HandOver{}, WithdrawIdleNotice{},
		SubmitJob{}, StartJob{}, CancelJobs{}, InterruptJobs{}, DismissJobs{}, SetOperator{User: "eva"},
	}, ofJobs...)
	ofAgents := []Op{
		CreateProvider{}, RemoveProvider{}, RenameProvider{}, MoveProvider{}, CordonProvider{}, UncordonProvider{}, SetUnclaimed{}, PutInventories{},
		ChangeTraits{Mode: Add}, ChangeTraits{Mode: Remove}, ChangeResources{Mode: Add}, ChangeResources{Mode: Remove},
	}
	all := []Op{SetOperator{User: "eva"}, SetOperator{User: "eva", Operator: true}}
	for _, ops := range kindsOf {
		all = append(all, ops...)
	}
	for action, allowed := range map[string][]Op{WriteOwnJobs: ofJobs, WriteOwnClaims: ofUsers, WriteHolds: ofUsers, WriteOwnHost: ofAgents, writeConsumers: all} {
		c := &Caller{User: "eva", Action: action}
		for _, op := range all {
			want := slices.ContainsFunc(allowed, func(other Op) bool { return reflect.DeepEqual(op, other) })
			if got := c.MaySend(op); got != want {
				t.Errorf("with %s, MaySend(%#v) = %t, want %t", action, op, got, want)
			}
		}
	}
}

func TestAgentMayNameOnlyHardwareAnywhereInAList(t *testing.T) {
	agent := &Caller{User: "agent:h", Action: WriteOwnHost}
	for at := range 4 { // at 3, every name is of hardware
		classes, traits := []string{"PGPU", "VCPU", "DISK_GB", ""}, []string{"HW_NUMA_ROOT", "HW_CPU_X86_AVX", "CUSTOM_GPU_MIG", ""}
		classes[at], traits[at] = "CUSTOM_LICENSE", "CUSTOM_RESERVED"
		for _, op := range []Op{
			RemoveInventories{Classes: classes[:3]},
			PutInventories{Inventories: invs(inv(classes[0], 1), inv(classes[1], 1), inv(classes[2], 1))},
			ChangeResources{Mode: Add, Devices: []Device{{Class: classes[0]}, {Class: classes[1]}, {Class: classes[2]}}},
			ChangeTraits{Mode: Remove, Traits: traits[:3]},
		} {
			equal(t, fmt.Sprintf("MaySend(%+v)", op), agent.MaySend(op), at == 3)
		}
	}
}

// TestWhoMayChangeWhichClaim tries each operation on a claim, for each kind of caller, each owner and each kind of end.
// A caller gets the same result as an operator, or a rejection.
func TestWhoMayChangeWhichClaim(t *testing.T) {
	const evaOfLab, evaOfWeb, bobOfLab, bobOfWeb, nobodyOfLab = "lab/eva", "web/eva", "lab/bob", "web/bob", "lab/"
	eva, bob := addUser("eva", "user", 1), addUser("bob", "user", 2)
	bob.Project = ""
	replaced, replacedEarlier, unknown, borrowed, moved, demoted := eva, eva, eva, eva, eva, eva
	replaced.Hash, replacedEarlier.Hash = TokenHash{3}, TokenHash{4}
	unknown.Hash, borrowed.Hash = TokenHash{5}, bob.Hash
	moved.Project, demoted.Roles = "web", []string{"user", "admin"}
	start := applyAt(t, sample(t).WithRules(RulesNewest), now-1, bob, replacedEarlier, SetUserToken{"eva", "default", replaced.Hash})
	start = mustApply(t, start, SetUserToken{"eva", "default", eva.Hash})

	own := []string{evaOfLab, evaOfWeb}
	callers := []struct {
		name     string
		caller   *Caller
		owners   []string
		onlyJobs bool // the caller may only keep or end the jobs that have a lease
	}{
		{"a user", &Caller{User: "eva", Project: "lab", Action: WriteOwnClaims}, []string{evaOfLab}, false},
		{"a member", &Caller{User: "eva", Project: "lab", Action: WriteHolds}, []string{evaOfLab, bobOfLab, nobodyOfLab}, false},
		{"a user without a name", &Caller{Project: "lab", Action: WriteOwnJobs}, nil, true},
		{"a stored user", callerOf(eva, WriteOwnClaims), own, false},
		{"a stored member", callerOf(eva, WriteHolds), []string{evaOfLab, evaOfWeb, bobOfLab, nobodyOfLab}, false},
		{"a stored reader", callerOf(eva, WriteOwnJobs), own, true},
		{"a reader without a project", callerOf(bob, WriteOwnJobs), []string{bobOfLab, bobOfWeb}, true},
		{"a member who has left the project", callerOf(moved, WriteHolds), own, true},
		{"an operator who has lost the role", callerOf(demoted, writeConsumers), own, true},
		{"a member with a replaced token", callerOf(replaced, WriteHolds), own, true},
		{"an operator with a replaced token", callerOf(replaced, writeConsumers), own, true},
		{"a token that was replaced before the claim", callerOf(replacedEarlier, WriteOwnJobs), nil, true},
		{"an unknown token", callerOf(unknown, WriteOwnClaims), nil, true},
		{"the token of another user", callerOf(borrowed, WriteOwnClaims), nil, true},
		{"an agent", &Caller{User: "agent:host", Action: WriteOwnHost}, nil, false},
	}
	cancel := CancelJobs{By: "eva", Claims: []CanceledClaim{{Consumer: job}}}
	ops := []Op{
		Release{[]UUID{job}}, MarkUnused{job}, Resume{job}, claimOp(absent), lease(absent, 60), SetHoldTerms{job, HoldTerms{Grace: 5}}, SetOuter{job, secondClaim},
		SetName{OfConsumer, job, "name"}, SetDetails{Consumer: job}, HandOver{job, start.Revision() + 1, 100}, WithdrawIdleNotice{job, true}, cancel, InterruptJobs(cancel),
	}
	for owner, claim := range map[string]Claim{
		evaOfLab: claimAs("lab", "eva", absent, 1), evaOfWeb: claimAs("web", "eva", absent, 1), nobodyOfLab: claimAs("lab", "", absent, 1),
		bobOfLab: claimAs("lab", "bob", absent, 1), bobOfWeb: claimAs("web", "bob", absent, 1),
	} {
		leased := mustApply(t, start, claim, lease(absent, 30))
		for end, s := range map[string]*State{
			"leased": leased, "expired": expire(t, leased), "timed": mustApply(t, start, claim, holdFor(absent, 60)), "permanent": mustApply(t, start, claim),
		} {
			for _, op := range ops {
				ofOperator := codeOf(s, Txn{Ops: []Op{op}})
				for _, c := range callers {
					want := slices.Contains(c.owners, owner) && end != "permanent"
					if c.onlyJobs {
						want = want && end != "timed" && slices.Contains([]string{"release", "mark_unused", "resume"}, op.Kind())
					}
					if r, expired := s.ExpiredClaim(job); expired && op.Kind() == "resume" {
						want = want && r.User == c.caller.User
						if c.caller.Confined() {
							equal(t, c.name+" may resume the claim of "+owner, s.MayResume(c.caller, r), want)
						}
					}
					got := codeOf(s, Txn{Ops: []Op{op}, Caller: c.caller})
					refused := got == CodeForbidden || got.RejectsCaller()
					if refused == want || (want && got != ofOperator) {
						t.Errorf("%s by %s on the %s claim of %s: got the code %v, want allowed = %t", op.Kind(), c.name, end, owner, got, want)
					}
				}
			}
		}
	}
}

func TestChangedAccountOnlyEndsItsJobs(t *testing.T) {
	const first, later, others = 110, 111, 112
	eva := addUser("eva", "admin", 1)
	s := mustApply(t, sample(t).WithRules(RulesNewest), eva, addUser("root", "admin", 2), AddUserToken{"eva", "a", TokenHash{3}}, AddUserToken{"eva", "z", TokenHash{4}},
		claimAs("lab", "eva", first, 1), lease(first, 30), claimAs("lab", "eva", later, 1), lease(later, 30), claimAs("lab", "bob", others, 1), lease(others, 30))
	release := func(n int) Op { return Release{[]UUID{testUUID(n)}} }
	holder := func(n int) Precondition {
		return Precondition{Kind: ConsumerHolder, Consumer: testUUID(n), Value: s.Revision()}
	}
	ownJobs := []Op{release(first), release(later)}
	beyondJobs := []Txn{{Preconditions: []Precondition{holder(first)}}}
	for at := range 3 {
		for _, op := range []Op{release(others), release(absent), addUser("mallory", "admin", 9)} {
			beyondJobs = append(beyondJobs, Txn{Ops: slices.Insert(slices.Clone(ownJobs), at, op)})
		}
		for _, p := range []Precondition{holder(others), {Kind: ConsumerGeneration, Consumer: testUUID(first), Value: 99}} {
			beyondJobs = append(beyondJobs, Txn{Preconditions: slices.Insert([]Precondition{holder(first), holder(later)}, at, p), Ops: ownJobs})
		}
	}
	for _, c := range []struct {
		change Op
		want   Code
	}{
		{RemoveUser{Name: "eva"}, CodeTokenRevoked},
		{SetUserToken{User: "eva", Token: "default"}, CodeTokenRevoked},
		{SetUserToken{"eva", "default", TokenHash{5}}, CodeTokenRevoked},
		{SetUserToken{User: "eva", Token: "a"}, 0},
		{UpdateUser{"eva", "web", nil}, CodeAccountChanged},
		{UpdateUser{"eva", "", []string{"user"}}, CodeAccountChanged},
		{UpdateUser{"eva", "lab", []string{"admin"}}, 0},
	} {
		changed, caller := mustApply(t, s, c.change), callerOf(eva, writeConsumers)
		after := fmt.Sprintf(" after %+v", c.change)
		equal(t, "the end of the caller's jobs"+after, codeOf(changed, Txn{[]Precondition{holder(first), holder(later)}, ownJobs, caller}), 0)
		for _, txn := range beyondJobs {
			ofOperator := codeOf(changed, txn)
			txn.Caller = caller
			equal(t, fmt.Sprintf("%+v%s", txn, after), codeOf(changed, txn), cmp.Or(c.want, ofOperator))
		}
	}
}

func TestRevokedTokensAreRemembered(t *testing.T) {
	eva, agent := addUser("eva", "user", 1), addUser("agent:h", "agent", 2)
	s := mustApply(t, New().WithRules(RulesNewest), eva, agent, AddUserToken{"eva", "a", TokenHash{3}}, AddUserToken{"eva", "z", TokenHash{4}})
	equal(t, "a token under a taken name", codeOf(s, Txn{Ops: []Op{AddUserToken{"eva", "z", TokenHash{5}}}}), CodeUserExists)
	equal(t, "records after a replacement", mustApply(t, s, SetUserToken{"eva", "z", TokenHash{5}}).NumRevokedTokens(), 1)
	s = mustApply(t, s, UpdateUser{"eva", "web", []string{"admin"}}, addUser("root", "admin", 6))
	s = applyAt(t, s, now+second, RemoveUser{Name: "eva"}, RemoveUser{Name: "agent:h"})
	equal(t, "records after the removals", s.NumRevokedTokens(), 3)
	for _, hash := range []TokenHash{eva.Hash, {3}, {4}} {
		_, valid := s.UserByToken(hash)
		record, _ := s.FindRevokedToken(hash)
		equal(t, "a removed user's token is valid", valid, false)
		equal(t, "its record", record, &RevokedToken{hash, "eva", "lab", eva.Roles, now + second})
	}

	var replacements []Op
	for i := range maxRevokedTokens - 3 {
		replacements = append(replacements, SetUserToken{"root", "default", TokenHash{0, 1, byte(i), byte(i >> 8)}})
	}
	s = applyAt(t, s, now+2*second, replacements...)
	for _, want := range []int{3, 2, 1, 0} {
		records := slices.DeleteFunc(slices.Collect(s.RevokedTokens()), func(r RevokedToken) bool { return r.User != "eva" })
		equal(t, "the oldest records that are left, and all records", []int{len(records), s.NumRevokedTokens()}, []int{want, maxRevokedTokens})
		s = applyAt(t, s, now+3*second, SetUserToken{"root", "default", TokenHash{7, byte(want)}})
	}
}

func TestOwnerOfAClaimThatNamesNone(t *testing.T) {
	const colleagues, former, fresh = 110, 111, 112
	eva := addUser("eva", "user", 1)
	s := mustApply(t, sample(t).WithRules(RulesNewest), eva,
		claimAs("lab", "bob", colleagues, 1), lease(colleagues, 30), claimAs("web", "eva", former, 1), lease(former, 30))
	var claim Claim
	for _, n := range []int{colleagues, former, fresh} {
		claim.Consumers = append(claim.Consumers, claimAs("", "", n, 1).Consumers...)
	}
	leased, timed, imported := lease(fresh, 30), holdFor(fresh, 60), SetDetails{Consumer: testUUID(fresh), Started: 1}
	for name, c := range map[string]struct {
		caller *Caller
		ops    []Op
		want   []string
	}{
		"a member":                    {callerOf(eva, WriteHolds), []Op{claim, timed, imported}, []string{"lab/eva", "web/eva", "lab/eva"}},
		"a stored operator":           {callerOf(eva, writeConsumers), []Op{claim}, []string{"lab/bob", "web/eva", "/eva"}},
		"a job that claims again":     {callerOf(eva, writeConsumers), []Op{claim, leased, imported}, []string{"lab/bob", "web/eva", "/eva"}},
		"an import":                   {callerOf(eva, writeConsumers), []Op{claim, timed, imported}, []string{"lab/bob", "web/eva", "/"}},
		"a request to Placement":      {callerOf(eva, "placement:allocations:update"), []Op{claim}, []string{"lab/bob", "web/eva", "/"}},
		"an operator of a token file": {&Caller{User: "eva", Action: writeConsumers}, []Op{claim}, []string{"lab/bob", "web/eva", "/"}},
	} {
		next, code := applyChecked(t, s, Txn{Ops: c.ops, Caller: c.caller})
		var got []string
		for consumer := range next.Consumers(testUUID(tunnel)) {
			got = append(got, consumer.Project()+"/"+consumer.User())
		}
		equal(t, "the code for "+name, code, 0)
		equal(t, "the owners after "+name, got, c.want)
	}
}

// Neither the rights nor the releases of a transaction affect the next one of its batch.
func TestCallersOfABatchAreIndependent(t *testing.T) {
	eva := addUser("eva", "user", 1)
	start := mustApply(t, describedJob(t, RulesNewest), eva, SetUserLimit{"bob", "VCPU", 0}, SetLimit{"full", "VCPU", 0})
	beyond, release := []Precondition{{Kind: BeyondLimits}}, Release{[]UUID{job}}
	txns := []Txn{
		{Ops: []Op{claimAs("", "bob", 110, 1)}, Preconditions: beyond},
		{Ops: []Op{claimAs("", "bob", 111, 1)}},
		{Ops: []Op{claimAs("full", "", 112, 1), lease(112, 30)}},
		{Ops: []Op{claimAs("", "", 113, 1)}},
		{Ops: []Op{claimAs("", "", 114, 1)}, Caller: callerOf(eva, writeConsumers)},
		{Ops: []Op{claimAs("", "", 115, 1), lease(115, 30)}, Caller: callerOf(eva, WriteOwnClaims)},
		{Ops: []Op{release}, Caller: callerOf(eva, WriteOwnClaims)},
		{Ops: []Op{RemoveUser{Name: "eva"}}},
		{Ops: []Op{release}},
		asHolder(start.HolderOf(job), release),
	}
	claims := func(s *State) string {
		return fmt.Sprintf("%+v, stopping: %+v", slices.Collect(s.ConsumerRecords()), s.stopping)
	}
	for i := range txns {
		for k := range txns {
			s, b := start, start.Batch()
			what := fmt.Sprintf("in a batch of the transactions %d and %d, ", i, k)
			for _, txn := range []Txn{txns[i], txns[k]} {
				next, _, want := s.Apply(now, txn, nil)
				_, got := b.Apply(now, txn, nil)
				equal(t, what+"a result", describe(got), describe(want))
				s = cmp.Or(next, s)
			}
			equal(t, what+"the claims", claims(b.State()), claims(s))
		}
	}
}
