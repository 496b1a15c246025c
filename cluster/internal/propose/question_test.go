package propose

import (
	"errors"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

func applied(t testing.TB, s *tree.State, ops ...tree.Op) *tree.State {
	t.Helper()
	next, _, err := s.Apply(2, tree.Txn{Ops: ops}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// claimOnA is the consumer that has a CPU of the first host of twoHosts.
var claimOnA = tree.UUID{3}

// twoHosts has the hosts a and b.
func twoHosts(t testing.TB, rules tree.Rules) *tree.State {
	t.Helper()
	s := tree.New().WithRules(rules)
	for i, name := range []string{"a", "b"} {
		cpus := tree.InventoryOf{Class: "VCPU", Total: 20, MinUnit: 1, MaxUnit: 20, StepSize: 1, Ratio: tree.One}
		s = applied(t, s, tree.CreateProvider{UUID: tree.UUID{1, byte(i)}, Name: name}, tree.SetInventories{Provider: tree.ByName(name), Inventories: []tree.InventoryOf{cpus}})
	}
	cpu := tree.AllocationOf{Provider: tree.ByName("a"), Class: "VCPU", Amount: 1}
	return applied(t, s, tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: claimOnA, Allocations: []tree.AllocationOf{cpu}}}})
}

func askForCPU(n byte) *SchedulingRequest {
	q := &SchedulingRequest{RequestID: tree.UUID{6: 0x70, 8: 0x80, 15: n}}
	q.Choice.Consumers = []tree.ConsumerClaim{{Consumer: tree.UUID{2, n}}}
	q.Choice.Request = candidates.Request{Rules: candidates.OneMachine, Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "VCPU", Amount: 1}}}}}
	return q
}

func TestChoiceLosesToALaterCordon(t *testing.T) {
	cordon := func(host string) tree.Op { return tree.CordonProvider{Provider: tree.ByName(host)} }
	for name, c := range map[string]struct {
		change    func(*candidates.Choice)
		predicted bool
		earlier   string // the host that is cordoned before the search
		later     string // the host that is cordoned after it
		rules     tree.Rules
		wantLoss  bool
	}{
		"a search":              {later: "a", wantLoss: true},
		"a prediction":          {predicted: true, later: "a", wantLoss: true},
		"another host":          {later: "b"},
		"beside another cordon": {earlier: "a", later: "b", wantLoss: true},
		"under older rules":     {later: "a", rules: tree.RulesSpaces},
		"Placement's rules":     {change: func(c *candidates.Choice) { c.Request.Rules = candidates.PerClass }, earlier: "a", later: "b"},
		"an addition": {later: "a", wantLoss: true, change: func(c *candidates.Choice) {
			c.Consumers[0].Consumer, c.Amend = claimOnA, &candidates.Amendment{}
		}},
		"a move from a drained host": {earlier: "a", later: "b", wantLoss: true, change: func(c *candidates.Choice) {
			c.Consumers[0].Consumer, c.Amend = claimOnA, &candidates.Amendment{Move: &candidates.Move{KeepSource: true}}
			c.Request.Groups = nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.rules == 0 {
				c.rules = tree.RulesNewest
			}
			s, q, chooser := twoHosts(t, c.rules), askForCPU(1), new(candidates.Chooser)
			if c.earlier != "" {
				s = applied(t, s, cordon(c.earlier))
			}
			if c.change != nil {
				c.change(&q.Choice)
			}
			view := &fsm.View{Tree: s}
			chosen, err := q.Evaluate(view, s, 2, 0, chooser)
			if err != nil || chosen.Result != nil {
				t.Fatalf("got the result %+v and the error %v, want a choice", chosen.Result, err)
			}
			if c.predicted {
				var ok bool
				if chosen, ok = askForCPU(2).predict(view, chosen.State, 2, chooser); !ok {
					t.Fatal("got no prediction, want one")
				}
			}
			if _, _, err := s.Apply(2, chosen.Command.Txn, nil); err != nil {
				t.Fatalf("without a later cordon: got %v, want no error", err)
			}
			_, _, err = applied(t, s, cordon(c.later)).Apply(2, chosen.Command.Txn, nil)
			rejected, _ := err.(*tree.Error) //nolint:errorlint // rejections are never wrapped
			if got := LostRace(&fsm.Result{Refused: rejected}); got != c.wantLoss || (err != nil) != c.wantLoss {
				t.Errorf("got %v, and a lost race: %t; want %t", err, got, c.wantLoss)
			}
		})
	}
}

// Every found claim has the check, so it must cost neither an allocation nor a byte of the log.
func TestCheckAgainstCordonsIsFree(t *testing.T) {
	s, q := applied(t, twoHosts(t, tree.RulesNewest), tree.CordonProvider{Provider: tree.ByName("b")}), askForCPU(1)
	chosen, err := q.Evaluate(&fsm.View{Tree: s}, s, 2, 0, new(candidates.Chooser))
	if err != nil {
		t.Fatal(err)
	}
	checked, plain := chosen.Command, chosen.Command
	claim, _ := checked.Txn.Ops[0].(tree.Claim)
	plain.Txn = txnOf(&q.Choice, claim, 0)
	if slices.Equal(checked.Txn.Preconditions, plain.Txn.Preconditions) {
		t.Fatal("the choice has no check")
	}
	cost := func(cmd fsm.Command) (size int, allocations float64) {
		allocations = testing.AllocsPerRun(100, func() {
			encoded, err := cmd.Encode()
			if err == nil {
				_, _, err = s.Apply(2, cmd.Txn, nil)
			}
			if size = len(encoded); err != nil {
				t.Fatal(err)
			}
		})
		return size, allocations
	}
	gotSize, got := cost(checked)
	wantSize, want := cost(plain)
	got += testing.AllocsPerRun(100, func() { loseToCordons(&checked.Txn, s, claim) })
	if gotSize != wantSize || got > want {
		t.Errorf("got %d bytes and %v allocations, want %d and %v, as without the check", gotSize, got, wantSize, want)
	}
}

// BenchmarkCheckAgainstCordons chooses, encodes and applies a claim. The older rules have no check.
func BenchmarkCheckAgainstCordons(b *testing.B) {
	for name, rules := range map[string]tree.Rules{"unchecked": tree.RulesSpaces, "checked": tree.RulesNewest} {
		b.Run(name, func(b *testing.B) {
			s, q := applied(b, twoHosts(b, rules), tree.CordonProvider{Provider: tree.ByName("b")}), askForCPU(1)
			b.ReportAllocs()
			for b.Loop() {
				chosen, err := q.Evaluate(&fsm.View{Tree: s}, s, 2, 0, new(candidates.Chooser))
				_, encodeErr := chosen.Command.Encode()
				_, _, applyErr := s.Apply(2, chosen.Command.Txn, nil)
				if err := errors.Join(err, encodeErr, applyErr); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
