package tree

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// faultCases are multi-step transactions on the sample: at least one per kind of operation, and some
// with several operations.
var faultCases = []struct {
	name string
	ops  []Op
}{
	{"root", []Op{create(9, "x", "")}},
	{"child", []Op{create(9, "x", "nic")}},
	{"remove a leaf", []Op{RemoveProvider{Provider: ByName("numa1")}}},
	{"rename", []Op{RenameProvider{ByName("host"), "x"}}},
	{"move a subtree", []Op{MoveProvider{ByName("host"), ByName("storage")}}},
	{"un-parent", []Op{MoveProvider{ByName("numa0"), ByName("")}}},
	{"populate", []Op{populate(
		nodeByUUID(1, "host", "").with(func(p *PopulateProvider) {
			p.Inventories, p.Traits = new(invs(inv("VCPU", 1))), new([]string{"CUSTOM_FREE"})
			p.Aggregates, p.Resources = new([]UUID{testUUID(202)}), new([]Device{{"VGPU", "a", ""}})
		}),
		nodeByUUID(2, "nic", "x"), nodeByUUID(4, "numa0", "nic"), // removes numa1
		nodeByName(11, "y", "x"), nodeByName(12, "x", "host"),
	)}},
	{"set inventories", []Op{setInventories("nic", inv("SRIOV_NET_VF", 9), inv("VCPU", 1))}},
	{"put inventories", []Op{put(Upsert, "host", inv("VCPU", 1), inv("MEMORY_MB", 1))}},
	{"remove inventories", []Op{RemoveInventories{ByName("host"), []string{"MEMORY_MB"}}}},
	{"set traits", []Op{ChangeTraits{Set, ByName("host"), []string{"CUSTOM_FREE", "CUSTOM_RACK"}}}},
	{"add traits", []Op{ChangeTraits{Add, ByName("host"), []string{"CUSTOM_FREE"}}}},
	{"remove traits", []Op{ChangeTraits{Remove, ByName("host"), []string{"CUSTOM_RACK"}}}},
	{"set aggregates", []Op{ChangeAggregates{Mode: Set, Provider: ByName("host"), Aggregates: []UUID{testUUID(202), testUUID(203)}}}},
	{"add aggregates", []Op{ChangeAggregates{Mode: Add, Provider: ByName("host"), Aggregates: []UUID{testUUID(202)}}}},
	{"remove aggregates", []Op{ChangeAggregates{Mode: Remove, Provider: ByName("host"), Aggregates: []UUID{testUUID(201)}}}},
	{"set devices", []Op{devices(Set, "nic", Device{"VGPU", "a", ""})}},
	{"add devices", []Op{devices(Add, "nic", Device{"VGPU", "a", ""}, Device{"CUSTOM_PORT", "p0", "west"})}},
	{"remove devices", []Op{devices(Remove, "nic", Device{"CUSTOM_PORT", "p0", ""}, Device{"CUSTOM_PORT", "p1", ""})}},
	{"claim", []Op{Claim{[]ConsumerClaim{consumerClaim(guest, alloc("numa1", "VCPU", 1), alloc("storage", "DISK_GB", 20)), consumerClaim(tunnel), consumerClaim(absent, alloc("nic", "SRIOV_NET_VF", 2))}}}},
	{"release", []Op{Release{[]UUID{testUUID(guest), testUUID(tunnel)}}}},
	{"reshape", []Op{reshape(
		reshapeList(newInventories("numa0"), newInventories("numa1", inv("VCPU", 8), inv("PCPU", 2)), newInventories("nic", inv("SRIOV_NET_VF", 1))),
		consumerClaim(guest, alloc("numa1", "VCPU", 2)), consumerClaim(tunnel, alloc("numa1", "VCPU", 1), alloc("nic", "SRIOV_NET_VF", 1)),
	)}},
	{"create a class", []Op{CreateResourceClass{"CUSTOM_X"}}},
	{"rename a class", []Op{RenameResourceClass{"CUSTOM_PORT", "CUSTOM_X"}}},
	{"remove a class", []Op{RemoveResourceClass{"CUSTOM_FREE"}}},
	{"create a trait", []Op{CreateTrait{"CUSTOM_X"}}},
	{"remove a trait", []Op{RemoveTrait{"CUSTOM_FREE"}}},
	{"add standard names", []Op{AddStandardNames{[]string{"NEW_CLASS", "VCPU"}, []string{"HW_NEW", "COMPUTE_NEW"}}}},
	{"raise generations", []Op{RaiseGenerations{[]Generation{highGeneration(1), highGeneration(2)}, []Generation{highGeneration(guest), highGeneration(tunnel)}}}},
	{"name an aggregate", []Op{SetName{OfAggregate, testUUID(201), "rack"}, SetName{OfAggregate, testUUID(202), "other"}, SetName{OfAggregate, testUUID(202), ""}}},
	{"name a consumer", []Op{SetName{OfConsumer, testUUID(guest), "train-7"}, SetName{OfConsumer, testUUID(guest), "train-8"}, Release{[]UUID{testUUID(guest)}}}},

	{"cordon", []Op{
		CordonProvider{Provider: ByName("host"), Reason: "fan", By: "ann"}, CordonProvider{Provider: ByName("numa1")},
		CordonProvider{Provider: ByName("host"), Reason: "power"}, RemoveProvider{Provider: ByName("numa1")},
	}},
	{"close and open the pools", []Op{ClosePools{}, OpenPools{}}},
	{"release clean", []Op{ReleaseClean{[]UUID{testUUID(guest)}}}},
	{"uncordon", []Op{CordonProvider{Provider: ByName("host")}, UncordonProvider{ByName("host")}}},
	{"hold", []Op{claimOp(absent, alloc("numa1", "VCPU", 1)), lease(absent, 30), holdFor(absent, 60), claimOp(absent, alloc("numa1", "VCPU", 2)), lease(absent, 0)}},
	{"end holds", []Op{ // the first of the sample has revision 1
		claimOp(absent, alloc("numa1", "VCPU", 1)), lease(absent, 30), EndHolds{[]EndedHold{{testUUID(absent), 2}, {testUUID(guest), 2}}},
	}},
	{"set limits", []Op{SetLimit{"project", "VCPU", 9}, SetLimit{"project", "DISK_GB", 90}, SetLimit{"project", "VCPU", NoLimit}, Release{[]UUID{testUUID(guest)}}}},
	{"manage users", []Op{
		FoundUsers{[]AddUser{addUser("root", "admin", 1)}}, addUser("user", "member", 2), UpdateUser{Name: "user", Project: "p"},
		SetUserToken{"user", "ci", TokenHash{3}}, AddUserToken{"user", "laptop", TokenHash{4}}, SetOperator{"user", true}, RemoveUser{"user", true},
	}},
	{"last seen", []Op{SetLastSeen{[]LastSeen{{testUUID(guest), 1}}}, Release{[]UUID{testUUID(guest)}}}},
	{"adopt", []Op{
		Claim{[]ConsumerClaim{{Consumer: testUUID(absent), Allocations: []AllocationOf{alloc("numa1", "VCPU", 1)}}}}, AdoptClaims{"ann", []UUID{testUUID(absent)}},
	}},
	{"set user limits", []Op{SetUserLimit{EveryUser, "VCPU", 9}, SetUserLimit{"ann", DurationClass, 90}, Release{[]UUID{testUUID(guest)}}}},
	{"set details", []Op{SetDetails{Consumer: testUUID(guest), Login: "eva"}, Release{[]UUID{testUUID(guest)}}}},
	{"silence", []Op{SetHeartbeats{[]HeartbeatOf{heartbeat(1, 60, 0), heartbeat(1, 60, 5), heartbeat(3, 60, 5)}}, RemoveProvider{Provider: ByName("numa1")}}},
	{"resume", []Op{
		claimOp(absent, alloc("numa1", "VCPU", 1)), lease(absent, 30), SetHoldTerms{testUUID(absent), HoldTerms{Grace: 10}},
		EndHolds{[]EndedHold{{testUUID(absent), 2}}}, SetUnclaimed{ByName("host"), []UnclaimedUse{{Job: true, Providers: []UUID{testUUID(3)}}}}, Resume{testUUID(absent)},
	}},
	{"hand over", []Op{
		claimOp(absent, alloc("numa1", "VCPU", 1)), lease(absent, 30), EndHolds{[]EndedHold{{testUUID(absent), 2}}}, Resume{testUUID(absent)},
		HandOver{testUUID(absent), 2, 100},
	}},
	{"interrupt a job", append(leasedJob(), startPart(1, job), InterruptJobs(cancelTrain))},
	{"dismiss a job", append(leasedJob(), DismissJobs{Unrecorded: []StartJob{startTrain}})},
	{"run a job", append(leasedJob(), SubmitJob{Job: train}, startTrain, CancelJobs{By: "ann", Jobs: []JobID{train.ID}}, endTrain(JobDone), Release{[]UUID{job}})},
	{"stop an idle job", append(leasedJob(), idleLimit, GiveIdleNotice{job, 2}, WithdrawIdleNotice{job, true}, GiveIdleNotice{job, 2}, StopIdle{Consumer: job, Revision: 2})},
	{"release an inner job", append(leasedJob(), SetOuter{job, testUUID(guest)}, MarkUnused{job}, Release{[]UUID{job}})},
	{"all that a machine needs", []Op{
		CreateResourceClass{"CUSTOM_GPU"}, CreateTrait{"CUSTOM_X"},
		create(9, "x", "numa1"), setInventories("x", inv("CUSTOM_GPU", 4)),
		ChangeTraits{Add, ByName("x"), []string{"CUSTOM_X"}}, claimOp(absent, alloc("x", "CUSTOM_GPU", 2)),
		RenameProvider{ByName("x"), "y"}, MoveProvider{ByName("y"), ByName("")},
	}},
	{"remove everything", []Op{
		Release{[]UUID{testUUID(guest), testUUID(tunnel)}}, RemoveProvider{ByName("host"), true}, RemoveProvider{ByName("storage"), true},
		RemoveTrait{"CUSTOM_RACK"}, RemoveResourceClass{"CUSTOM_PORT"},
	}},
}

// sampleFor returns the sample state, with rules under which the operations can succeed.
func sampleFor(t *testing.T, ops []Op) *State {
	t.Helper()
	if _, stops := ops[len(ops)-1].(StopIdle); stops {
		return sample(t).WithRules(RulesStoppingJobs)
	}
	if _, handsOver := ops[len(ops)-1].(HandOver); handsOver {
		return sample(t).WithRules(RulesHolders)
	}
	if _, resumes := ops[len(ops)-1].(Resume); resumes {
		return sample(t).WithRules(RulesExpiredClaims)
	}
	return sample(t)
}

func highGeneration(n int) Generation { return Generation{testUUID(n), 1000} }

var errStep = errors.New("the disk of this test is full")

// TestEveryStepFailsOnce injects an error and a panic at each step of each transaction. The old state
// must be unchanged, and a retry must give the same result as a run without failure.
func TestEveryStepFailsOnce(t *testing.T) {
	missing := map[string]bool{}
	for _, kind := range everyKind(t) {
		missing[kind] = true
	}
	for _, c := range faultCases {
		for _, kind := range kinds(c.ops) {
			delete(missing, kind)
		}
		t.Run(c.name, func(t *testing.T) {
			s := sampleFor(t, c.ops)
			want, wantEffect := apply(t, s, c.ops...)
			type step struct {
				op   int
				name string
			}
			var steps []step
			count := func(op int, name string) error {
				steps = append(steps, step{op, name})
				return nil
			}
			if _, _, err := s.Apply(now, Txn{Ops: c.ops}, count); err != nil {
				t.Fatal(err)
			}
			if len(steps) == 0 {
				t.Fatal("the transaction has no step")
			}
			before := dump(s)
			for k := range steps {
				for _, fail := range []func(){nil, func() { panic(errStep) }} {
					n := 0
					hook := func(op int, name string) error {
						if n++; n-1 != k {
							return nil
						}
						if (step{op, name}) != steps[k] {
							t.Errorf("step %d is %v, was %v", k, step{op, name}, steps[k])
						}
						if fail != nil {
							fail()
						}
						return errStep
					}
					next, effect, err := applyRecovered(s, Txn{Ops: c.ops}, hook)
					if n != k+1 {
						t.Fatalf("step %d of %d failed, but %d were made", k, len(steps), n)
					}
					if next != nil || fmt.Sprint(effect) != fmt.Sprint(Effect{}) {
						t.Fatalf("step %v failed, but something came of it", steps[k])
					}
					var e *Error
					if fail == nil {
						if !errors.As(err, &e) || e.Code != CodeFault {
							t.Fatalf("step %v: got %s, want %s", steps[k], describe(err), CodeFault)
						}
						if e.Op != steps[k].op || !strings.Contains(e.Message, errStep.Error()) {
							t.Fatalf("step %v: got %q at operation %d, want %q at %d", steps[k], e.Message, e.Op, errStep, steps[k].op)
						}
					}
					if dump(s) != before {
						t.Fatalf("step %v failed and changed the state:\n%s\nwas:\n%s", steps[k], dump(s), before)
					}
					if err := s.Check(); err != nil {
						t.Fatalf("step %v failed: %v", steps[k], err)
					}
				}
			}
			got, effect := apply(t, s, c.ops...)
			if dump(got) != dump(want) {
				t.Errorf("after the failures the transaction gives:\n%s\nwant:\n%s", dump(got), dump(want))
			}
			equal(t, "effect", effect, wantEffect)
		})
	}
	for kind := range missing {
		t.Errorf("no case for the operation %s", kind)
	}
}

// applyRecovered calls Apply and converts a panic into an error.
func applyRecovered(s *State, txn Txn, hook StepHook) (next *State, effect Effect, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return s.Apply(now, txn, hook)
}

// An *Error from the hook keeps its code and gets the operation's index.
func TestStepHookRejection(t *testing.T) {
	refusal := reject(CodeOrphan, "no").withField("somewhere")
	_, _, err := sample(t).Apply(now, Txn{Ops: []Op{CreateTrait{"CUSTOM_FREE"}, create(9, "x", "")}}, func(int, string) error { return refusal })
	equal(t, "error", describe(err), "orphan: no op=1 field=somewhere provider= consumer= conflicts=[]")
}

// Every write calls the hook: a transaction never has more writes than steps.
func TestNoChangeWithoutAStep(t *testing.T) {
	for _, c := range faultCases {
		s, steps := sampleFor(t, c.ops), 0
		next, _, err := s.Apply(now, Txn{Ops: c.ops}, func(int, string) error { steps++; return nil })
		if err != nil {
			t.Fatal(err)
		}
		if changed := countDifferingLines(dump(s), dump(next)); changed > 2*steps {
			t.Errorf("%s: %d lines of the content came or went in %d steps", c.name, changed, steps)
		}
	}
}

// countDifferingLines counts the lines that are in only one dump, ignoring the first line (the
// revision).
func countDifferingLines(a, b string) (n int) {
	have := strings.Split(a, "\n")[1:]
	then := strings.Split(b, "\n")[1:]
	for _, line := range have {
		if !slices.Contains(then, line) {
			n++
		}
	}
	for _, line := range then {
		if !slices.Contains(have, line) {
			n++
		}
	}
	return n
}
