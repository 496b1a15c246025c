package tree

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/fsm/condition"
)

func TestSpreadPeers(t *testing.T) {
	word := condition.Spread.Word("host", testUUID(1).String())
	claim := func(consumer int, user, provider string, w condition.Word) Claim {
		a := AllocationOf{Provider: ByName(provider), Class: "VCPU", Amount: 1, Conditions: string(w)}
		return Claim{Consumers: []ConsumerClaim{{Consumer: testUUID(consumer), Project: "shop", User: user, Allocations: []AllocationOf{a}}}}
	}
	s := mustApply(t, New().WithRules(RulesNewest), create(101, "a", ""), setInventories("a", inv("VCPU", 9)), create(102, "b", ""), setInventories("b", inv("VCPU", 9)))
	for _, step := range []struct {
		name string
		op   Op
		want string
	}{
		{"a claim is not its own peer", claim(1, "ann", "a", word), "[]"},
		{"a peer", claim(2, "ann", "a", word), "[a]"},
		{"another user's claim with the word", claim(3, "bob", "b", word), "[a]"},
		{"a claim of another set", claim(4, "ann", "b", condition.Spread.Word("host", testUUID(4).String())), "[a]"},
		{"a replacement that inherits the word", claim(2, "ann", "b", ""), "[b]"},
		{"a new owner", claim(3, "ann", "a", ""), "[b a]"},
		{"removed conditions", claim(2, "ann", "b", NoConditions), "[a]"},
		{"a release", Release{Consumers: []UUID{testUUID(3)}}, "[]"},
	} {
		s = mustApply(t, s, step.op)
		rebuilt, err := recordsOf(s).build()
		if err != nil {
			t.Fatalf("%s: got the error %v, want a rebuilt state", step.name, err)
		}
		for _, state := range []*State{s, rebuilt} {
			var got []string
			first, _ := state.FindConsumer(testUUID(1))
			for _, p := range first.SpreadPeers(word) {
				got = append(got, p.Name())
			}
			if err := state.Check(); err != nil || fmt.Sprint(got) != step.want {
				t.Errorf("%s, rebuilt = %t: got peers on %v and the error %v, want %s and none", step.name, state == rebuilt, got, err, step.want)
			}
		}
	}
	broken := *s
	broken.spreadClaims = noSpreadClaims
	if broken.Check() == nil {
		t.Error("Check accepts a state without its index of spread claims")
	}
}
