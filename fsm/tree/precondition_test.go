package tree

import (
	"errors"
	"testing"
)

func TestPreconditions(t *testing.T) {
	s := mustApply(t, sample(t), RenameProvider{ByName("numa1"), "numa1"}) // revision 2
	host, guestUUID := ByName("host"), testUUID(guest)
	hostGeneration := mustFind(t, s, "host").Generation()
	for _, c := range []struct {
		name string
		p    Precondition
		want *Conflict // nil if it holds
	}{
		{"revision", Precondition{Kind: StateRevision, Value: 2}, nil},
		{"later revision", Precondition{Kind: StateRevision, Value: 3}, &Conflict{Want: 3, Have: 2}},
		{"other revision", Precondition{Kind: StateRevision, Value: 1}, &Conflict{Want: 1, Have: 2}},
		{"generation", Precondition{Kind: ProviderGeneration, Provider: host, Value: hostGeneration}, nil},
		{"other generation", Precondition{Kind: ProviderGeneration, Provider: host, Value: 99}, &Conflict{Provider: testUUID(1).String(), Want: 99, Have: hostGeneration}},
		{"earlier generation", Precondition{Kind: ProviderGeneration, Provider: host, Value: hostGeneration - 1}, &Conflict{Provider: testUUID(1).String(), Want: hostGeneration - 1, Have: hostGeneration}},
		{"generation 0 of nobody", Precondition{Kind: ProviderGeneration, Provider: ByName("nobody")}, &Conflict{Provider: "nobody", Missing: true}},
		{"generation of nobody", Precondition{Kind: ProviderGeneration, Provider: ByName("nobody"), Value: 3}, &Conflict{Provider: "nobody", Want: 3, Missing: true}},
		{"absent", Precondition{Kind: ProviderAbsent, Provider: ByName("nobody")}, nil},
		{"not absent", Precondition{Kind: ProviderAbsent, Provider: host}, &Conflict{Provider: "host", Structural: true}},
		{"consumer", Precondition{Kind: ConsumerGeneration, Consumer: guestUUID, Value: 1}, nil},
		{"other consumer generation", Precondition{Kind: ConsumerGeneration, Consumer: guestUUID, Value: 0}, &Conflict{Consumer: guestUUID.String(), Have: 1}},
		{"later consumer generation", Precondition{Kind: ConsumerGeneration, Consumer: guestUUID, Value: 2}, &Conflict{Consumer: guestUUID.String(), Want: 2, Have: 1}},
		{"no consumer", Precondition{Kind: ConsumerGeneration, Consumer: testUUID(absent)}, &Conflict{Consumer: testUUID(absent).String(), Missing: true}},
		{"consumer absent", Precondition{Kind: ConsumerAbsent, Consumer: testUUID(absent)}, nil},
		{"consumer not absent", Precondition{Kind: ConsumerAbsent, Consumer: guestUUID}, &Conflict{Consumer: guestUUID.String(), Structural: true}},
		{"parent", Precondition{Kind: ProviderParent, Provider: ByName("nic"), Parent: ByUUID(testUUID(2))}, nil},
		{"root", Precondition{Kind: ProviderParent, Provider: host}, nil},
		{"other parent", Precondition{Kind: ProviderParent, Provider: ByName("nic"), Parent: host}, &Conflict{Provider: testUUID(4).String(), Structural: true}},
		{"parent is nobody", Precondition{Kind: ProviderParent, Provider: ByName("nic"), Parent: ByName("nobody")}, &Conflict{Provider: testUUID(4).String(), Structural: true}},
		{"a missing parent is not the root", Precondition{Kind: ProviderParent, Provider: host, Parent: ByName("nobody")}, &Conflict{Provider: testUUID(1).String(), Structural: true}},
		{"nor is a missing UUID", Precondition{Kind: ProviderParent, Provider: host, Parent: ByUUID(testUUID(absent))}, &Conflict{Provider: testUUID(1).String(), Structural: true}},
		{"no root", Precondition{Kind: ProviderParent, Provider: ByName("nic")}, &Conflict{Provider: testUUID(4).String(), Structural: true}},
		{"root is not below", Precondition{Kind: ProviderParent, Provider: host, Parent: ByName("storage")}, &Conflict{Provider: testUUID(1).String(), Structural: true}},
		{"contents of nobody", Precondition{Kind: ProviderHas, Provider: ByName("nobody")}, &Conflict{Provider: "nobody", Missing: true}},
		{"parent of nobody", Precondition{Kind: ProviderParent, Provider: ByName("nobody")}, &Conflict{Provider: "nobody", Missing: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := dump(s)
			txn := Txn{Preconditions: []Precondition{c.p}, Ops: []Op{create(9, "x", "")}}
			next, _, err := s.Apply(now, txn, nil)
			if c.want == nil {
				if err != nil {
					t.Fatal(err)
				}
				equal(t, "revision", next.Revision(), 3)
				return
			}
			var e *Error
			if !errors.As(err, &e) || e.Code != CodeConflict || len(e.Conflicts) != 1 {
				t.Fatalf("got %s, want one conflict", describe(err))
			}
			equal(t, "operation", e.Op, -1)
			equal(t, "conflict", e.Conflicts[0], *c.want)
			equal(t, "provider", e.Provider, c.want.Provider)
			equal(t, "consumer", e.Consumer, c.want.Consumer)
			equal(t, "content", dump(s), before)
		})
	}
}

func TestConsumerHeld(t *testing.T) {
	s := mustApply(t, sample(t), claimOp(absent, alloc("numa1", "VCPU", 2)), lease(absent, 30))
	c, _ := s.FindConsumer(testUUID(absent))
	try := func(consumer int, project string) Conflict {
		t.Helper()
		txn := Txn{Preconditions: []Precondition{{Kind: ConsumerHeld, Consumer: testUUID(consumer), Project: project}}, Ops: []Op{Release{[]UUID{testUUID(consumer)}}}}
		_, _, err := s.Apply(now, txn, nil)
		if err == nil {
			return Conflict{}
		}
		var e *Error
		if !errors.As(err, &e) || e.Code != CodeConflict || len(e.Conflicts) != 1 {
			t.Fatalf("refused with %s", describe(err))
		}
		return e.Conflicts[0]
	}
	equal(t, "the project's own", try(absent, c.Project()), Conflict{})
	equal(t, "another project's", try(absent, "other"), Conflict{Consumer: testUUID(absent).String(), Structural: true})
	without, _ := s.FindConsumer(testUUID(guest))
	equal(t, "without an end", try(guest, without.Project()), Conflict{Consumer: testUUID(guest).String(), Structural: true})
	equal(t, "nobody's", try(198, c.Project()), Conflict{Consumer: testUUID(198).String(), Missing: true})
}

func TestExpiredClaimIsHeldOnlyByItsProject(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), leasedJob()...)
	c, _ := s.FindConsumer(job)
	s = expire(t, s)
	for _, test := range []struct {
		name  string
		p     Precondition
		holds bool
	}{
		{"held by its project", Precondition{Kind: ConsumerHeld, Consumer: job, Project: c.Project()}, true},
		{"held by another project", Precondition{Kind: ConsumerHeld, Consumer: job, Project: "other"}, false},
		{"its last generation", Precondition{Kind: ConsumerGeneration, Consumer: job, Project: c.Project(), Value: c.Generation()}, false},
	} {
		equal(t, test.name, s.CheckPreconditions([]Precondition{test.p}) == nil, test.holds)
	}
}

func TestEveryConflictIsReported(t *testing.T) {
	s := sample(t)
	_, _, err := s.Apply(now, Txn{
		Preconditions: []Precondition{
			{Kind: StateRevision, Value: 1},
			{Kind: ConsumerAbsent, Consumer: testUUID(guest)},
			{Kind: ProviderGeneration, Provider: ByName("host"), Value: 99},
			{Kind: ProviderAbsent, Provider: ByName("nobody")},
			{Kind: ProviderGeneration, Provider: ByName("nobody")},
		},
		Ops: []Op{CreateProvider{}}, // never executed
	}, nil)
	var e *Error
	if !errors.As(err, &e) || e.Code != CodeConflict || len(e.Conflicts) != 3 {
		t.Fatalf("refused with %s", describe(err))
	}
	for i, index := range []int{1, 2, 4} {
		equal(t, "index", e.Conflicts[i].Precondition, index)
	}
	equal(t, "consumer", e.Consumer, testUUID(guest).String())
	equal(t, "provider", e.Provider, "")
}

// Preconditions are evaluated on the state before the transaction.
func TestPreconditionsComeFirst(t *testing.T) {
	next, _, err := sample(t).Apply(now, Txn{
		Preconditions: []Precondition{{Kind: ProviderAbsent, Provider: ByName("x")}, {Kind: StateRevision, Value: 1}},
		Ops:           []Op{create(9, "x", ""), create(10, "y", "x")},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "revision", next.Revision(), 2)
}

func TestConflictString(t *testing.T) {
	for _, c := range []struct {
		conflict Conflict
		want     string
	}{
		{Conflict{Want: 1, Have: 2}, "the state has revision 2, not 1"},
		{Conflict{Provider: "p", Want: 1, Have: 2}, "provider p has generation 2, not 1"},
		{Conflict{Consumer: "c", Want: 1, Have: 2}, "consumer c has generation 2, not 1"},
		{Conflict{Consumer: "c", Missing: true}, "consumer c does not exist"},
		{Conflict{Provider: "p", Structural: true}, "provider p is not where it was expected"},
	} {
		equal(t, "text", c.conflict.String(), c.want)
	}
}

// An unknown kind never holds, so a replica cannot mistake it for another kind.
func TestUnknownPreconditionDoesNotHold(t *testing.T) {
	s := sample(t)
	host := mustFind(t, s, "host")
	for _, kind := range []PreconditionKind{0, 9, 255} {
		_, _, err := s.Apply(now, Txn{
			Preconditions: []Precondition{{Kind: kind, Provider: ByName("host"), Value: host.Generation()}},
			Ops:           []Op{create(9, "x", "")},
		}, nil)
		if err == nil {
			t.Errorf("kind %d holds", kind)
		}
	}
}
