package tree

import (
	"slices"
	"testing"
)

// The API rejects most forbidden transactions itself. These tests check the state machine, which has the last word.

// wantForbiddenAnywhere checks that an operator may apply ops, and that the caller may not, wherever they stand among
// repetitions of an allowed operation.
func wantForbiddenAnywhere(t *testing.T, s *State, c *Caller, allowed Op, ops ...Op) {
	t.Helper()
	const repeats = 3
	for at := range repeats + 1 {
		all := slices.Insert(slices.Repeat([]Op{allowed}, repeats), at, ops...)
		if _, got := applyChecked(t, s, Txn{Ops: all, Caller: c}); got != CodeForbidden {
			t.Errorf("%+v after %d allowed operations: got %v, want %v", ops, at, got, CodeForbidden)
		}
	}
	mustApply(t, s, append([]Op{allowed}, ops...)...)
	if _, got := applyChecked(t, s, Txn{Ops: []Op{allowed, allowed}, Caller: c}); got != 0 {
		t.Errorf("%+v: got %v, want success", allowed, got)
	}
}

func TestAgentChangesOnlyOwnHardware(t *testing.T) {
	const custom = "CUSTOM_PORT"
	gpu, configured := ByName("h_gpu0"), ByName("h_nic0")
	port := []Device{{Class: custom, Identifier: "p0"}}
	doubled := inv("PGPU", 1)
	doubled.Ratio = 2 * One
	s := mustApply(t, New().WithRules(RulesNewest), addUser("agent:h", "agent", 1), addUser("agent:h_gpu9", "agent", 2), CreateResourceClass{custom},
		create(1, "h", ""), create(2, "other", ""), create(3, "h_gpu0", "h"), create(4, "h_nic0", "h"), create(5, "h_gpu9", "h"),
		create(6, "h_NUMA0", "h"), create(7, "h_NUMA1", "h_NUMA0"), create(8, "h_gpu1", "h_NUMA1"), create(10, "shelf", "h"),
		setInventories("h_gpu0", inv("PGPU", 1)), ChangeResources{Set, configured, port}, CordonProvider{Provider: ByName("h_NUMA0")})
	agent, allowed := &Caller{User: "agent:h", Action: WriteOwnHost}, ChangeTraits{Add, gpu, []string{"HW_NUMA_ROOT"}}
	for name, ops := range map[string][]Op{
		"report on another host":           {SetUnclaimed{Host: ByName("other")}},
		"change a nested host":             {ChangeTraits{Add, ByName("h_gpu9"), []string{"HW_NUMA_ROOT"}}},
		"move a nested host":               {MoveProvider{ByName("h_gpu9"), gpu}},
		"backdate a cordon":                {CordonProvider{Provider: gpu, Reason: AgentReason + "missing", Since: 1}},
		"rename the host":                  {RenameProvider{ByName("h"), "h_gpu5"}},
		"remove an operator's devices":     {ChangeResources{Remove, configured, port}},
		"remove them with their provider":  {RemoveProvider{Provider: configured}},
		"add devices of another class":     {ChangeResources{Add, gpu, port}},
		"name a part as no part is named":  {RenameProvider{ByName("h_gpu1"), "h_x"}},
		"name a part after another host":   {RenameProvider{ByName("h_gpu1"), "x_gpu1"}},
		"name a part as another host's":    {create(9, "h_gpu9_mig0", "h")},
		"name a part as a longer host's":   {create(9, "h_gpu2_pci_0", "h")},
		"name a disk as a longer host's":   {create(9, "h_gpu2_disk_sda", "h")},
		"leave the cordon of a far parent": {MoveProvider{ByName("h_gpu1"), ByName("h")}},
		"create another class":             {CreateResourceClass{"CUSTOM_LICENSE"}},
		"create another trait":             {CreateTrait{"CUSTOM_RESERVED"}},
		"put another class after hardware": {PutInventories{Provider: gpu, Inventories: []InventoryOf{inv("PGPU", 1), inv(custom, 1)}}},
		"let two jobs share a GPU":         {PutInventories{Provider: gpu, Inventories: []InventoryOf{doubled}}},
		"let two jobs share a new GPU":     {create(9, "h_gpu2", "h"), PutInventories{Provider: ByName("h_gpu2"), Inventories: []InventoryOf{doubled}}},
		"cordon a new part as an operator": {create(9, "h_gpu2", "h"), CordonProvider{Provider: ByName("h_gpu2")}},
		"rename an operator's provider":    {RenameProvider{ByName("shelf"), "h_gpu7"}},
		"remove an operator's provider":    {RemoveProvider{Provider: ByName("shelf")}},
		"claim":                            {claimOp(guest, alloc("h_gpu0", "PGPU", 1))},
		"add an administrator":             {addUser("root", "admin", 3)},
	} {
		t.Run(name, func(t *testing.T) { wantForbiddenAnywhere(t, s, agent, allowed, ops...) })
	}
	equal(t, "a part that is created and removed", codeOf(s, Txn{Ops: []Op{create(9, "h_gpu2", "h"), RemoveProvider{Provider: ByName("h_gpu2")}}, Caller: agent}), 0)
}

func TestAgentReportsButDoesNotMoveItsHost(t *testing.T) {
	s := mustApply(t, New().WithRules(RulesNewest), create(1, "rack", ""), create(2, "h", "rack"))
	wantForbiddenAnywhere(t, s, &Caller{User: "agent:h", Action: WriteOwnHost}, SetUnclaimed{Host: ByName("h")}, MoveProvider{Provider: ByName("h")})
}

func TestUserChangesOnlyOwnClaims(t *testing.T) {
	const mine, others, othersExpired, namesakes, fresh = 110, 111, 112, 113, 114
	s := mustApply(t, sample(t).WithRules(RulesNewest), addUser("eva", "user", 1),
		claimAs("ml", "eva", mine, 1), lease(mine, 60), claimAs("web", "bob", others, 1), lease(others, 60),
		claimAs("web", "eva", namesakes, 1), lease(namesakes, 60), claimAs("web", "bob", othersExpired, 1), lease(othersExpired, 60))
	s = mustApply(t, s, EndHolds{[]EndedHold{{testUUID(othersExpired), s.Revision()}}})
	for name, ops := range map[string][]Op{
		"change a provider":               {create(9, "new", "")},
		"become an operator":              {SetOperator{User: "eva", Operator: true}},
		"name an aggregate":               {SetName{OfAggregate, testUUID(201), "rack"}},
		"release another's among my own":  {Release{[]UUID{testUUID(mine), testUUID(others)}}, claimAs("ml", "eva", mine, 1), lease(mine, 60)},
		"release a namesake's claim":      {Release{[]UUID{testUUID(namesakes)}}},
		"resume another's claim":          {Resume{testUUID(othersExpired)}},
		"release another's expired claim": {Release{[]UUID{testUUID(othersExpired)}}},
		"take over another's claim":       {HandOver{testUUID(others), s.HolderOf(testUUID(others)), 100}},
		"cancel another's after my own":   {CancelJobs{By: "eva", Claims: []CanceledClaim{{Consumer: testUUID(mine)}, {Consumer: testUUID(others)}}}},
		"drain another's after my own":    {InterruptJobs{By: "eva", Claims: []CanceledClaim{{Consumer: testUUID(mine)}, {Consumer: testUUID(others)}}}},
		"start a job on another's claim":  {StartJob{Job: JobSpec{ID: JobOf(testUUID(others))}, Consumer: testUUID(others)}},
		"give only one of two an end":     {claimAs("ml", "eva", fresh, 1), lease(fresh, 60), claimAs("ml", "eva", fresh+1, 1)},
		"take the end of a new claim":     {claimAs("ml", "eva", fresh, 1), lease(fresh, 60), lease(fresh, 0)},
		"give a new claim away":           {claimAs("ml", "eva", fresh, 1), lease(fresh, 60), claimAs("ml", "max", fresh, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, action := range []string{WriteOwnClaims, WriteHolds} {
				wantForbiddenAnywhere(t, s, &Caller{User: "eva", Project: "ml", Action: action}, lease(mine, 30), ops...)
			}
		})
	}
}

func TestJobOfAnotherUserIsProtectedAnywhereInAList(t *testing.T) {
	const mine, others, unknown JobID = 1, 2, 3
	s := mustApply(t, sample(t).WithRules(RulesNewest), claimAs("ml", "eva", 110, 1), lease(110, 60),
		SubmitJob{Job: JobSpec{ID: mine, Project: "ml", User: "eva"}}, SubmitJob{Job: JobSpec{ID: others, Project: "web", User: "bob"}})
	own := Claim{[]ConsumerClaim{{claimOfJob(others), "ml", "eva", "", []AllocationOf{alloc("numa1", "VCPU", 1)}}}}
	s = mustApply(t, s, own, SetHold{Consumer: claimOfJob(others), Lease: 60})
	eva := &Caller{User: "eva", Project: "ml", Action: WriteOwnClaims}
	wantForbiddenAnywhere(t, s, eva, lease(110, 30), StartJob{Job: JobSpec{ID: others}, Consumer: claimOfJob(others)})
	for at := range 3 {
		cancel := CancelJobs{By: "eva", Jobs: slices.Insert([]JobID{mine, unknown}, at, others)}
		wantForbiddenAnywhere(t, s, eva, lease(110, 30), cancel)
		wantForbiddenAnywhere(t, s, eva, lease(110, 30), InterruptJobs(cancel))
		wantForbiddenAnywhere(t, s, eva, lease(110, 30), DismissJobs{Jobs: cancel.Jobs})
	}
}

func TestAgentIsNotAddedForPartOfAnotherHost(t *testing.T) {
	s := mustApply(t, New().WithRules(RulesNewest), addUser("agent:h", "agent", 1), create(1, "h", ""), create(2, "h_NUMA0", "h"), create(3, "h_gpu0", "h_NUMA0"))
	for _, part := range []string{"h_NUMA0", "h_gpu0"} {
		equal(t, "an agent for "+part, mustReject(t, s, addUser("agent:"+part, "agent", 2)).Code, CodeDuplicateName)
	}
	s = mustApply(t, s, create(4, "x_gpu0", "h"), create(5, "h_vm", "h"), create(6, "rack", ""), create(7, "rack_gpu1", "rack"))
	for _, host := range []string{"x_gpu0", "h_vm", "rack_gpu1"} {
		equal(t, "an agent for "+host, codeOf(s, Txn{Ops: []Op{addUser("agent:"+host, "agent", 2)}}), 0)
	}
}

// The resources would count against the limits of the project that the user has left.
func TestClaimOfFormerProjectMayOnlyShrink(t *testing.T) {
	account := addUser("eva", "user", 1)
	s := mustApply(t, sample(t).WithRules(RulesNewest), account, claimAs("former", "eva", 110, 2), lease(110, 60))
	eva := &Caller{User: "eva", Project: account.Project, Action: WriteOwnClaims, Token: account.Hash, Roles: account.Roles}
	for cpus, want := range map[int64]Code{1: 0, 3: CodeForbidden} {
		if _, got := applyChecked(t, s, Txn{Ops: []Op{claimAs("former", "eva", 110, cpus)}, Caller: eva}); got != want {
			t.Errorf("from 2 CPUs to %d: got %v, want %v", cpus, got, want)
		}
	}
	equal(t, "a move to a third project", codeOf(s, Txn{Ops: []Op{claimAs("third", "eva", 110, 1)}, Caller: eva}), CodeForbidden)
}

func TestCordonKeepsUsersOutAtAnyDepth(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), create(91, "row", ""), create(92, "rack", "row"), create(93, "h", "rack"),
		create(94, "h_gpu0", "h"), setInventories("h_gpu0", inv("PGPU", 1)), claimAs("ml", "eva", 110, 1), lease(110, 60))
	eva, claim := &Caller{User: "eva", Project: "ml", Action: WriteOwnClaims}, claimAs("ml", "eva", 111, 1)
	claim.Consumers[0].Allocations = append(claim.Consumers[0].Allocations, alloc("h_gpu0", "PGPU", 1))
	if _, got := applyChecked(t, s, Txn{Ops: []Op{claim, lease(111, 60)}, Caller: eva}); got != 0 {
		t.Errorf("without a cordon: got %v, want success", got)
	}
	for _, name := range []string{"h_gpu0", "h", "rack", "row"} {
		wantForbiddenAnywhere(t, mustApply(t, s, CordonProvider{Provider: ByName(name)}), eva, lease(110, 30), claim, lease(111, 60))
	}
}

// A conflict would tell the caller about what the precondition names.
func TestPreconditionNeedsRights(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), claimAs("ml", "eva", 110, 1), lease(110, 60))
	user := Txn{Caller: &Caller{User: "eva", Project: "ml", Action: WriteOwnClaims}, Ops: []Op{lease(110, 30)}}
	agent := Txn{Caller: &Caller{User: "agent:host", Action: WriteOwnHost}, Ops: []Op{UncordonProvider{ByName("host")}}}
	for _, c := range []struct {
		txn       Txn
		condition Precondition
	}{
		{user, Precondition{Kind: BeyondLimits}},
		{user, Precondition{Kind: ConsumerGeneration, Consumer: testUUID(guest), Value: 99}},
		{user, Precondition{Kind: ConsumerHolder, Consumer: testUUID(guest), Value: 99}},
		{agent, Precondition{Kind: ProviderGeneration, Provider: ByName("storage"), Value: 99}},
		{agent, Precondition{Kind: ProviderParent, Provider: ByName("storage")}},
	} {
		c.txn.Preconditions = []Precondition{{Kind: ProviderAbsent, Provider: ByName("absent")}, c.condition}
		if _, got := applyChecked(t, s, c.txn); got != CodeForbidden {
			t.Errorf("%+v by %s: got %v, want %v", c.condition, c.txn.Caller.User, got, CodeForbidden)
		}
	}
}

func TestCallerWithoutNameOwnsNothing(t *testing.T) {
	s := sample(t).WithRules(RulesNewest)
	for _, c := range []*Caller{{User: "eva", Action: WriteHolds}, {Project: "ml", Action: WriteHolds}} {
		ops := []Op{claimAs(c.Project, c.User, 110, 1), lease(110, 60)}
		if _, got := applyChecked(t, s, Txn{Ops: ops, Caller: c}); got != CodeForbidden {
			t.Errorf("a claim by %+v: got %v, want %v", c, got, CodeForbidden)
		}
	}
	s = mustApply(t, s, claimAs("ml", "eva", 110, 1), lease(110, 60))
	equal(t, "a release in the caller's project", codeOf(s, Txn{Ops: []Op{Release{[]UUID{testUUID(110)}}}, Caller: &Caller{Project: "ml", Action: WriteHolds}}), CodeForbidden)
}

// A new claim must not replace a running job's claim with the same UUID, and its error must not show which providers exist.
func TestNewClaimOfAConfinedCaller(t *testing.T) {
	const taken, fresh = 110, 111
	s := mustApply(t, sample(t).WithRules(RulesNewest), claimAs("ml", "eva", taken, 1), lease(taken, 60))
	both := []Op{Claim{slices.Concat(claimAs("", "", fresh, 1).Consumers, claimAs("", "", taken, 2).Consumers)}, lease(fresh, 60), lease(taken, 60)}
	held, holder := Precondition{Kind: ConsumerHeld, Consumer: testUUID(taken), Project: "ml"}, Precondition{Kind: ConsumerHolder, Consumer: testUUID(taken), Value: s.Revision()}
	nowhere := func(project, user string) Op {
		return Claim{append(claimAs("", "", taken, 1).Consumers, ConsumerClaim{testUUID(fresh), project, user, "", []AllocationOf{alloc("missing", "VCPU", 1)}})}
	}
	for name, c := range map[string]struct {
		conditions []Precondition
		ops        []Op
		want       Code
	}{
		"a taken UUID":                        {nil, both, CodeConflict},
		"a taken UUID with another condition": {[]Precondition{holder, {Kind: ConsumerAbsent, Consumer: testUUID(fresh)}}, both, CodeConflict},
		"a claim that is declared as held":    {[]Precondition{held, holder}, both, 0},
		"a missing provider":                  {nil, []Op{nowhere("", ""), lease(fresh, 60)}, CodeProviderNotFound},
		"that claim for another project":      {nil, []Op{nowhere("web", ""), lease(fresh, 60)}, CodeForbidden},
		"that claim for another user":         {nil, []Op{nowhere("", "bob"), lease(fresh, 60)}, CodeForbidden},
		"that claim without an end":           {nil, []Op{nowhere("", "")}, CodeForbidden},
	} {
		equal(t, name, codeOf(s, Txn{c.conditions, c.ops, &Caller{User: "eva", Project: "ml", Action: WriteOwnClaims}}), c.want)
	}
}

// Otherwise the agent of a host with such a name could keep another host from describing its hardware.
func TestAgentKeepsTheNamesOfItsDisksAndCards(t *testing.T) {
	s := mustApply(t, New().WithRules(RulesNewest), create(1, "h", ""), addUser("agent:h_disk", "agent", 1), addUser("agent:h_pci", "agent", 2), addUser("agent:h_gpu1", "agent", 3))
	for name, want := range map[string]Code{"h_disk_sda": 0, "h_disk_my_pci_0": 0, "h_pci_0": 0, "h_gpu10": 0, "h_gpu1": CodeForbidden, "h_disk": CodeForbidden} {
		equal(t, name, codeOf(s, Txn{Ops: []Op{create(2, name, "h")}, Caller: &Caller{User: "agent:h", Action: WriteOwnHost}}), want)
	}
}
