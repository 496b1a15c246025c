package check

import "testing"

// scriptWithMover returns a script in which FirstMover has a claim on MachineA.
func scriptWithMover(t *testing.T, storesConditions bool) *script {
	t.Helper()
	s := newScript(t)
	s.state.StoresConditions = storesConditions
	s.h.Initial = s.state
	s.write(Place, claimOf(FirstMover, MachineA, 1))
	return s
}

func moveOf(consumer int8, keepSource bool) Args {
	return Args{Claims: []ConsumerClaim{{Consumer: consumer}}, KeepSource: keepSource}
}

func TestMovesOfTheModel(t *testing.T) {
	s := scriptWithMover(t, true)
	onA, onB := Amount{MachineA, 1}, Amount{MachineB, 1}
	resting, toA := Conditions{HasTrait: true}, Conditions{HasTrait: true, Source: MachineB, Target: MachineA}
	for _, c := range []struct {
		kind       Kind
		args       Args
		code       string
		held       [maxHeld]Amount
		conditions Conditions
	}{
		{Place, claimOf(FirstMover, MachineB, 1), codeConflict, [maxHeld]Amount{onA}, resting},
		{MoveClaim, moveOf(FirstMover+1, false), codeConsumerNotFound, [maxHeld]Amount{onA}, resting},
		{MoveClaim, moveOf(FirstMover, false), "", [maxHeld]Amount{onB}, resting},
		{MoveClaim, moveOf(FirstMover, true), "", [maxHeld]Amount{onA, onB}, toA},
		{MoveClaim, moveOf(FirstMover, true), codeInvalid, [maxHeld]Amount{onA, onB}, toA},
		{Amend, claimOf(FirstMover, MachineA, -1), "", [maxHeld]Amount{onB}, resting}, // aborts
		{MoveClaim, moveOf(FirstMover, true), "", [maxHeld]Amount{onA, onB}, toA},
		{Amend, claimOf(FirstMover, MachineB, -1), "", [maxHeld]Amount{onA}, resting}, // finishes
	} {
		o := s.write(c.kind, c.args)
		if got := s.readConsumers().Consumers[FirstMover]; o.Code != c.code || got.Held != c.held || got.Conditions != c.conditions {
			t.Errorf("%s: got the claim %+v, want the code %q and %v with %+v", o, got, c.code, c.held, c.conditions)
		}
	}
	wantRules(t, s.h)
}

func TestWrongMigrations(t *testing.T) {
	for name, falsify := range map[string]func(*ConsumerState){
		"target without the trait": func(c *ConsumerState) { c.Held[1].Provider = FixedHost },
		"condition lost":           func(c *ConsumerState) { c.Conditions.HasTrait = false },
		"sides exchanged":          func(c *ConsumerState) { c.Conditions.Source, c.Conditions.Target = MachineB, MachineA },
	} {
		t.Run(name, func(t *testing.T) {
			s := scriptWithMover(t, true)
			s.write(MoveClaim, moveOf(FirstMover, true))
			falsify(&s.readConsumers().Consumers[FirstMover])
			wantRules(t, s.h, RuleLinearizable)
		})
	}
}

func TestMixedVersionsNeedNotStoreConditions(t *testing.T) {
	s := scriptWithMover(t, false)
	s.write(MoveClaim, moveOf(FirstMover, true))
	read := &s.readConsumers().Consumers[FirstMover]
	read.Conditions = Conditions{}
	wantRules(t, s.h)
	read.Held[1].Amount++
	wantRules(t, s.h, RuleLinearizable)
}

func TestRejectedMoveOfProvider(t *testing.T) {
	for name, c := range map[string]struct {
		amounts []Amount
		want    bool
	}{
		"claim on it and its parent": {[]Amount{{FixedHost, 1}, {VariedHost, 1}}, true},
		"claim on it and another":    {[]Amount{{FixedHost, 1}, {VariedHost + 1, 1}}, false},
		"claim on it alone":          {[]Amount{{FixedHost, 1}}, false},
		"claim on two others":        {[]Amount{{FixedHost + 1, 1}, {VariedHost, 1}}, false},
	} {
		s := newScript(t)
		s.write(Move, Args{Provider: FixedHost, Parent: VariedHost})
		if o := s.write(Claim, Args{Claims: []ConsumerClaim{{Amounts: c.amounts}}}); o.Outcome != OK {
			t.Fatalf("%s: got %s, want a claim", name, o)
		}
		move := &Op{Kind: Move, Args: Args{Provider: FixedHost, Parent: RackB}, Outcome: Rejected, Code: codeInventoryInUse}
		if got := s.state.explainsRejection(move); got != c.want {
			t.Errorf("%s: explainsRejection(%s) = %t, want %t", name, move, got, c.want)
		}
	}
}
