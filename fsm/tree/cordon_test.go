package tree

import (
	"cmp"
	"strings"
	"testing"
)

var cordonRejections = []rejectionCase{
	{"of nobody", []Op{CordonProvider{Provider: ByName("nobody")}}, CodeProviderNotFound, "provider", 0},
	{"of nothing", []Op{CordonProvider{}}, CodeInvalid, "provider", 0},
	{"a long reason", []Op{CordonProvider{Provider: ByName("host"), Reason: strings.Repeat("ä", 256)}}, CodeInvalid, "reason", 0},
	{"a reason that is no text", []Op{CordonProvider{Provider: ByName("host"), Reason: "\xff"}}, CodeInvalid, "reason", 0},
	{"by nobody with a name", []Op{CordonProvider{Provider: ByName("host"), By: "a\x00"}}, CodeInvalid, "by", 0},
	{"before there were computers", []Op{CordonProvider{Provider: ByName("host"), Since: -1}}, CodeInvalid, "since", 0},
	{"what Nova manages", []Op{ChangeTraits{Add, ByName("host"), []string{"OWNER_NOVA"}}, CordonProvider{Provider: ByName("nic")}}, CodeManagedByNova, "provider", 1},
	{"uncordon nobody", []Op{UncordonProvider{ByName("nobody")}}, CodeProviderNotFound, "provider", 0},
}

// Replacing a provider's contents does not affect its cordon.
func TestCordonSurvivesProviderUpdates(t *testing.T) {
	s := mustApply(t, sample(t), CordonProvider{Provider: ByName("numa0"), Reason: "fan broken", By: "ann"})
	generation := mustFind(t, s, "numa0").Generation()
	if was := mustFind(t, sample(t), "numa0").Generation(); was != generation {
		t.Errorf("its generation was %d and is %d", was, generation)
	}
	for _, op := range []Op{
		ChangeTraits{Set, ByName("numa0"), nil},
		ChangeAggregates{Mode: Set, Provider: ByName("numa0"), Aggregates: []UUID{testUUID(201)}},
		devices(Set, "numa0", Device{"VGPU", "a", ""}),
		put(Upsert, "numa0", inv("VCPU", 9)),
		populate(nodeByUUID(1, "host", ""), nodeByUUID(2, "numa0", "host").with(func(p *PopulateProvider) {
			p.Traits, p.Aggregates, p.Resources = new([]string{"CUSTOM_FREE"}), new([]UUID{testUUID(202)}), new([]Device(nil))
		}), nodeByUUID(3, "numa1", "host"), nodeByUUID(4, "nic", "numa0")),
		reshape(reshapeList(newInventories("numa0", inv("VCPU", 5)))),
		RenameProvider{ByName("numa0"), "numa"},
		MoveProvider{ByName("numa"), ByName("storage")},
		CordonProvider{Provider: ByName("numa"), By: "bob"}, // no new reason, so no change
		CordonProvider{Provider: ByName("numa"), By: "bob", Reason: "fan broken"},
	} {
		s = mustApply(t, s, op)
		p, _ := s.Find(ByUUID(testUUID(2)))
		if c := p.Cordon(); c == nil || *c != (Cordon{"ann", now, "fan broken"}) {
			t.Fatalf("after %s the cordon is %v", op.Kind(), c)
		}
	}
	s, _, err := s.Apply(now+1, Txn{Ops: []Op{CordonProvider{Provider: ByName("numa"), By: "bob", Reason: "power"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c := mustFind(t, s, "numa").Cordon(); *c != (Cordon{"bob", now + 1, "power"}) {
		t.Errorf("another reason leads to %v", c)
	}
	// A recreated provider is in service.
	s = mustApply(t, s, Release{[]UUID{testUUID(guest), testUUID(tunnel)}}, RemoveProvider{ByName("numa"), true}, create(2, "numa", ""))
	if c := mustFind(t, s, "numa").Cordon(); c != nil || s.NumCordons() != 0 {
		t.Errorf("one that was removed and made again has %v", c)
	}
}

// Nova ignores cordons, so a cordon on its providers would have no effect.
func TestCordonRejectedForNovaProviders(t *testing.T) {
	for trait, code := range map[string]Code{
		"OWNER_NOVA": CodeManagedByNova, DisabledTrait: CodeManagedByNova, "COMPUTE_VOLUME_EXTEND": CodeManagedByNova,
		"COMPUTE_NODE": 0, "HW_NUMA_ROOT": 0,
	} {
		s := mustApply(t, sample(t), ChangeTraits{Add, ByName("host"), []string{trait}})
		for _, name := range []string{"host", "nic"} { // the compute node and a descendant
			op := CordonProvider{Provider: ByName(name)}
			if code == 0 {
				mustApply(t, s, op)
			} else if e := mustReject(t, s, op); e.Code != code || e.Provider != testUUID(1).String() {
				t.Errorf("%s with %s: %s", name, trait, describe(e))
			}
		}
		mustApply(t, s, CordonProvider{Provider: ByName("storage")})
	}
}

// An operator's cordon replaces an agent's, but not the reverse.
func TestAgentCordonPrecedence(t *testing.T) {
	agents := AgentReason + "missing from the machine"
	for _, c := range []struct{ first, then, want string }{
		{agents, "", ""},
		{agents, "fan broken", "fan broken"},
		{agents, agents, agents},
		{agents, AgentReason + "in doubt", AgentReason + "in doubt"},
		{"fan broken", agents, "fan broken"},
		{"", agents, ""},
	} {
		s := mustApply(t, sample(t), CordonProvider{Provider: ByName("numa0"), Reason: c.first}, CordonProvider{Provider: ByName("numa0"), Reason: c.then, By: "ann"})
		if got := mustFind(t, s, "numa0").Cordon(); got == nil || got.Reason != c.want || (got.By == "ann") != (c.want != c.first) {
			t.Errorf("%q after %q leads to %v", c.then, c.first, got)
		}
	}
}

func TestServiceLeavesAPersonsCordon(t *testing.T) {
	robot, other, root := addUser("robot", serviceRole, 1), addUser("other", serviceRole, 2), addUser("root", adminRole, 3)
	both := addUser("both", serviceRole, 4)
	both.Roles = append(both.Roles, adminRole)
	start := mustApply(t, sample(t).WithRules(RulesNewest), root, robot, other, both)
	as := func(user AddUser, op Op) Txn { return Txn{Caller: callerOf(user, writeCordons), Ops: []Op{op}} }
	cordon := func(user AddUser, reason string) Txn {
		return as(user, CordonProvider{Provider: ByName("host"), Reason: reason, By: user.Name})
	}
	lift := func(user AddUser) Txn { return as(user, UncordonProvider{ByName("host")}) }
	for name, c := range map[string]struct {
		steps []Txn
		want  string
		rules Rules
	}{
		"not replaced":           {steps: []Txn{cordon(root, "fan"), cordon(robot, "wipe")}, want: "root: fan"},
		"not lifted":             {steps: []Txn{cordon(root, "fan"), lift(robot)}, want: "root: fan"},
		"of an anonymous person": {steps: []Txn{cordon(AddUser{}, "fan"), lift(robot)}, want: ": fan"},
		"its own":                {steps: []Txn{cordon(robot, "wipe"), lift(robot)}},
		"another service's":      {steps: []Txn{cordon(other, "wipe"), lift(robot)}},
		"an agent's":             {steps: []Txn{cordon(root, AgentReason+"missing"), lift(robot)}},
		"taken over":             {steps: []Txn{cordon(robot, "wipe"), cordon(root, "fan"), lift(robot)}, want: "root: fan"},
		"with the same reason":   {steps: []Txn{cordon(robot, "wipe"), cordon(root, "wipe"), lift(robot)}, want: "root: wipe"},
		"without a reason":       {steps: []Txn{cordon(robot, "wipe"), cordon(root, ""), lift(robot)}, want: "root: wipe"},
		"not by an agent":        {steps: []Txn{cordon(robot, "wipe"), cordon(root, AgentReason+"missing")}, want: "robot: wipe"},
		"lifted by a person":     {steps: []Txn{cordon(robot, "wipe"), lift(root)}},
		"by an admin service":    {steps: []Txn{cordon(root, "fan"), lift(both)}},
		"by a user of a file":    {steps: []Txn{cordon(root, "fan"), lift(AddUser{Name: "robot"})}},
		"under older rules":      {steps: []Txn{cordon(root, "fan"), lift(robot)}, rules: RulesSpaces},
	} {
		s := start.WithRules(cmp.Or(c.rules, RulesNewest))
		for _, txn := range c.steps {
			var code Code
			s, code = applyChecked(t, s, txn)
			equal(t, name+": code", code, 0)
		}
		got := ""
		if left := mustFind(t, s, "host").Cordon(); left != nil {
			got = left.By + ": " + left.Reason
		}
		equal(t, name, got, c.want)
	}
}

func TestSearchLosesToACordon(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), CordonProvider{Provider: ByName("numa0")},
		CordonProvider{Provider: ByName("numa1"), Reason: AgentReason + "missing"})
	guard := Precondition{Kind: ConsumerAbsent, Consumer: testUUID(absent), UnlessCordoned: true}
	disk := alloc("storage", "DISK_GB", 20)
	for name, c := range map[string]struct {
		claim Claim
		want  Code
	}{
		"on the provider":   {claimOp(absent, disk, alloc("numa0", "VCPU", 1)), CodeConflict},
		"below it":          {claimOp(absent, alloc("nic", "SRIOV_NET_VF", 1)), CodeConflict},
		"a later consumer":  {Claim{[]ConsumerClaim{consumerClaim(absent, disk), consumerClaim(999, alloc("numa0", "VCPU", 1))}}, CodeConflict},
		"more of it":        {claimOp(guest, alloc("numa0", "VCPU", 3)), CodeConflict},
		"above it":          {claimOp(absent, alloc("host", "MEMORY_MB", 1)), 0},
		"an agent's cordon": {claimOp(absent, alloc("numa1", "VCPU", 1)), 0},
		"what it keeps":     {claimOp(guest, alloc("numa0", "VCPU", 2), disk), 0},
	} {
		_, got := applyChecked(t, s, Txn{Preconditions: []Precondition{guard}, Ops: []Op{c.claim}})
		equal(t, name, got, c.want)
		equal(t, name+": GainsBelowCordon", s.GainsBelowCordon(c.claim), c.want != 0)
		mustApply(t, s, c.claim)
	}
}
