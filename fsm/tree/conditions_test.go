package tree

import (
	"fmt"
	"strings"
	"testing"
)

// withDisks returns a state in which the providers a to d have CPUs and disks, and the aggregate 9 is called eu.
func withDisks(t testing.TB) *State {
	t.Helper()
	ops := []Op{SetName{Of: OfAggregate, UUID: testUUID(9), Name: "eu"}}
	for i, name := range []string{"a", "b", "c", "d"} {
		ops = append(ops, create(i+1, name, ""), setInventories(name, inv("VCPU", 8), inv("DISK_GB", 8)))
	}
	return mustApply(t, New().WithRules(RulesConditions), ops...)
}

func needing(provider, class, conditions string) AllocationOf {
	return AllocationOf{Provider: ByName(provider), Class: class, Amount: 1, Conditions: conditions}
}

func disk(provider, conditions string) AllocationOf { return needing(provider, "DISK_GB", conditions) }

// conditionsOf returns the conditions of each allocation of a consumer.
func conditionsOf(s *State, consumer int) (all []string) {
	c, _ := s.FindConsumer(testUUID(consumer))
	for j := range c.Allocations() {
		all = append(all, c.Conditions(j))
	}
	return all
}

func TestReplacementInheritsConditions(t *testing.T) {
	const left, right, fast = "group=left", "group=right", "trait=FAST"
	s := mustApply(t, withDisks(t), claimOp(1, disk("a", left), disk("b", right), needing("a", "VCPU", fast)))
	cpu := func(provider string) AllocationOf { return needing(provider, "VCPU", "") }
	for name, c := range map[string]struct {
		allocations []AllocationOf
		want        []string
	}{
		"another order":        {[]AllocationOf{cpu("a"), disk("b", ""), disk("a", "")}, []string{fast, right, left}},
		"all move":             {[]AllocationOf{disk("c", ""), disk("d", ""), cpu("c")}, []string{left, right, fast}},
		"one moves":            {[]AllocationOf{disk("c", ""), disk("a", "")}, []string{right, left}},
		"one is split":         {[]AllocationOf{cpu("b"), cpu("c"), cpu("d")}, []string{fast, fast, fast}},
		"one is added":         {[]AllocationOf{cpu("a"), cpu("b")}, []string{fast, ""}},
		"one states others":    {[]AllocationOf{disk("c", fast), disk("d", "")}, []string{fast, right}},
		"one removes its own":  {[]AllocationOf{disk("a", NoConditions), disk("b", "")}, []string{"", right}},
		"two remove their own": {[]AllocationOf{disk("a", NoConditions), disk("b", NoConditions)}, []string{"", ""}},
	} {
		claim := claimOp(1, c.allocations...)
		equal(t, name, conditionsOf(mustApply(t, s, claim), 1), c.want)
		equal(t, name+", by a reshape", conditionsOf(mustApply(t, s, Reshape{Consumers: claim.Consumers}), 1), c.want)
	}
	again := mustApply(t, s, Release{[]UUID{testUUID(1)}}, claimOp(1, cpu("a")))
	equal(t, "a new claim with the same UUID", conditionsOf(again, 1), []string{""})
}

func TestConditionsAreStoredWithUUIDs(t *testing.T) {
	s := mustApply(t, withDisks(t), claimOp(1, disk("a", "anchor=x|member_of=eu avoid=c avoid=d below="+strings.ToUpper(testUUID(0xab).String()))))
	stored := fmt.Sprintf("anchor=x|member_of=%s avoid=%s avoid=%s below=%s", testUUID(9), testUUID(3), testUUID(4), testUUID(0xab))
	equal(t, "the stored conditions", conditionsOf(s, 1), []string{stored})

	s = mustApply(t, s, RemoveProvider{Provider: ByName("c")}, claimOp(1, disk("a", stored)))
	equal(t, "written again without a provider", conditionsOf(s, 1), []string{stored})
}

func TestRefusalsOfConditions(t *testing.T) {
	s := withDisks(t)
	for text, want := range map[string]string{
		"trait=B trait=A": "out of order",
		"colour=red":      "not a valid condition",
		"below=nowhere":   `below: "nowhere" is neither the UUID nor the name of a provider`,
		"member_of=eu|us": `"us" is neither the UUID nor the name of an aggregate`,
		"member_of=" + strings.Repeat("eu|", 60) + "eu": "with UUIDs in place of names",
	} {
		e := mustReject(t, s, claimOp(1, needing("a", "VCPU", ""), disk("a", text)))
		if e.Code != CodeInvalid || e.Field != "consumers[0].allocations[1].conditions.DISK_GB" || !strings.Contains(e.Message, want) {
			t.Errorf("%.30s: got %s, want an invalid field of the second allocation, and %q", text, describe(e), want)
		}
	}
	for _, text := range []string{"trait=A", NoConditions} {
		if e := mustReject(t, s.WithRules(RulesSpaces), claimOp(1, disk("a", text))); !strings.Contains(e.Message, "level 15") {
			t.Errorf("%s under older rules: got %s, want the level that it needs", text, describe(e))
		}
	}
}

func TestResumedClaimHasItsConditions(t *testing.T) {
	s := mustApply(t, withDisks(t), claimOp(1, disk("a", "below=b"), disk("c", "")), lease(1, 30))
	want := conditionsOf(s, 1)
	hold, _ := s.HoldOf(testUUID(1))
	s = mustApply(t, s, EndHolds{Holds: []EndedHold{{Consumer: testUUID(1), Revision: hold.Revision}}}, RemoveProvider{Provider: ByName("b")})
	equal(t, "after the resumption", conditionsOf(mustApply(t, s, Resume{testUUID(1)}), 1), want)

	expired, _ := s.ExpiredClaim(testUUID(1))
	expired.Allocations[0].Conditions = "below=a"
	if s.Check() == nil {
		t.Error("an expired claim with a name in its conditions: got no error, want one")
	}
}

func TestChangesAndSizeOfConditions(t *testing.T) {
	b := mustApply(t, withDisks(t), claimOp(1, disk("a", ""))).Batch()
	apply := func(ops ...Op) (changes []string, growth int) {
		if _, err := b.Apply(now, Txn{Ops: ops}, nil); err != nil {
			t.Fatal(err)
		}
		touched := b.Touched()
		for c := range touched.Changes() {
			if c.Kind == ChangedConditions {
				changes = append(changes, fmt.Sprintf("%s:%s %s>%s", c.Name, c.Class, c.Before, c.After))
			}
		}
		return changes, touched.Growth()
	}
	changes, growth := apply(claimOp(1, disk("a", "avoid=c member_of=eu")))
	equal(t, "new conditions", changes, []string{"a:DISK_GB >avoid=c member_of=eu"})
	equal(t, "their size", growth, conditionsBytes+len("avoid= member_of=")+2*36)

	changes, _ = apply(RenameProvider{Provider: ByName("c"), NewName: "e"}, claimOp(1, disk("a", "")))
	equal(t, "the same conditions", changes, nil)

	changes, growth = apply(claimOp(1, disk("b", "")))
	equal(t, "a move", changes, []string{"a:DISK_GB avoid=e member_of=eu>", "b:DISK_GB >avoid=e member_of=eu"})
	equal(t, "the growth by a move", growth, 0)
}

func TestBuilderRejectsInvalidConditions(t *testing.T) {
	s := mustApply(t, withDisks(t), claimOp(1, disk("a", "trait=A")))
	if _, err := recordsOf(s).build(); err != nil {
		t.Fatalf("got %v, want a state", err)
	}
	for _, text := range []string{NoConditions, "trait=B trait=A", "below=a", "below=" + strings.ReplaceAll(testUUID(1).String(), "-", "")} {
		r := recordsOf(s)
		r.consumers[0].Allocations[0].Conditions = text
		if _, err := r.build(); err == nil {
			t.Errorf("%s: got a state, want an error", text)
		}
	}
	early := s.WithRules(RulesSpaces)
	if _, err := recordsOf(early).build(); err == nil || early.Check() == nil {
		t.Errorf("under older rules: got %v from the builder and %v from Check, want two errors", err, early.Check())
	}
}
