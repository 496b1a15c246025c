package check

import "testing"

func TestAmendmentsOfTheModel(t *testing.T) {
	s := newScript(t)
	s.write(Claim, claimOf(0, VariedHost, 1))
	s.write(Claim, claimOf(1, PairRight, 1))
	for _, c := range []struct {
		args Args
		want string
	}{
		{claimOf(0, FixedHost+1, 2), ""},
		{claimOf(0, FixedHost, 1), ""},
		{claimOf(0, FixedHost, 2), ""},
		{claimOf(0, FixedHost, FixedTotal), codeCapacityExceeded},
		{claimOf(0, PairRight, -1), codeInvalid},
		{claimOf(1, PairRight, -1), codeInvalid},
		{claimOf(2, FixedHost, 1), codeConsumerNotFound},
	} {
		if o := s.write(Amend, c.args); o.Code != c.want {
			t.Errorf("got %s, want the code %q", o, c.want)
		}
	}
	if got, want := s.readConsumers().Consumers[0].Held, ([maxHeld]Amount{{FixedHost, 3}, {FixedHost + 1, 2}, {VariedHost, 1}}); got != want {
		t.Errorf("got the claim %v, want %v", got, want)
	}
	wantRules(t, s.h)
}

func TestWrongAmendments(t *testing.T) {
	for name, got := range map[string][maxHeld]Amount{
		"applied twice":          {{FixedHost + 1, 1}, {VariedHost, 2}},
		"undoes the replacement": {{FixedHost, 1}, {VariedHost, 1}},
		"loses the rest":         {{VariedHost, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.write(Claim, claimOf(0, FixedHost, 1))
			s.write(Claim, claimOf(0, FixedHost+1, 1))
			s.write(Amend, claimOf(0, VariedHost, 1))
			s.readConsumers().Consumers[0].Held = got
			wantRules(t, s.h, RuleLinearizable)
		})
	}
}
