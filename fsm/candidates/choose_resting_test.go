package candidates

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// withAfterUse returns s in which all inventories of some providers have the given AfterUse.
func withAfterUse(t *testing.T, s *tree.State, text string, providers ...string) *tree.State {
	t.Helper()
	for _, name := range providers {
		p, _ := s.Find(tree.ByName(name))
		for _, i := range p.Inventories() {
			s = mustApply(t, s, tree.PutInventories{Provider: tree.ByName(name), Inventories: []tree.InventoryOf{{Class: i.Class, Inventory: i.Inventory, AfterUse: text}}})
		}
	}
	return s
}

// providersOfLeftovers returns their sorted names.
func providersOfLeftovers(s *tree.State) (names []string) {
	for c := range s.Consumers(tree.UUID{}) {
		if c.IsLeftover() {
			names = append(names, c.Allocations()[0].Provider.Name())
		}
	}
	slices.Sort(names)
	return names
}

func TestOnlyItsLastHolderFindsARestingID(t *testing.T) {
	s := withAfterUse(t, farmOf(t, "fra host +1 VCPU=4", "net shares +1 IPV4_ADDRESS=@10.0.0.1-10.0.0.2"), "5m", "net")
	s = withClaim(t, s, web, "fra:VCPU=1 net:IPV4_ADDRESS=2")
	released, dropped := mustApply(t, s, tree.Release{Consumers: []tree.UUID{web}}), withClaim(t, s, web, "fra:VCPU=1")
	named := groupOf("", "VCPU=1 IPV4_ADDRESS=@10.0.0.2")
	otherUser := newClaim(web, named)
	otherUser.Consumers[0].User = "bob"
	const found, held = "fra:VCPU=1 net:IPV4_ADDRESS=@10.0.0.2", "capacity_exceeded at groups[0].ids.IPV4_ADDRESS"
	for name, c := range map[string]struct {
		state  *tree.State
		choice *Choice
		want   string
	}{
		"a new claim":       {released, newClaim(web, named), found},
		"an addition":       {dropped, amendment(web, Amendment{}, groupOf("", "IPV4_ADDRESS=@10.0.0.2")), found},
		"without naming it": {released, newClaim(web, groupOf("", "IPV4_ADDRESS=1")), "no room"},
		"another consumer":  {released, newClaim(other, named), held},
		"another user":      {released, otherUser, held},
	} {
		if got := outcomeOf(c.state, c.choice); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMovesLeaveWhatTheyGiveUp(t *testing.T) {
	s := withAfterUse(t, farmOf(t, "a CUSTOM_BOARD=1", "b CUSTOM_BOARD=1"), "clean", "a", "b")
	s = withClaim(t, s, web, "a:CUSTOM_BOARD=1")
	amend := func(s *tree.State, a Amendment, want ...string) *tree.State {
		t.Helper()
		_, next, err := Choose(s, 2, amendment(web, a))
		if err != nil {
			t.Fatal(err)
		}
		if got := providersOfLeftovers(next); !slices.Equal(got, want) {
			t.Errorf("%+v: got leftovers on %v, want %v", a, got, want)
		}
		return next
	}
	migrating := amend(s, Amendment{Move: &Move{KeepSource: true}})
	amend(migrating, Amendment{Drop: []Part{{Provider: "a"}}}, "a")
	amend(migrating, Amendment{Drop: []Part{{Provider: "b"}}}, "b")
	moved := amend(s, Amendment{Move: &Move{}}, "a")
	for c := range moved.Consumers(tree.UUID{}) {
		want := "no room"
		if c.IsLeftover() {
			want = "invalid at consumer"
		}
		if got := outcomeOf(moved, amendment(c.UUID(), Amendment{Move: &Move{}})); got != want || (c.IsLeftover() && c.HasConditions()) {
			t.Errorf("a move of %s: got %q, want %q, and a leftover without conditions", c.UUID(), got, want)
		}
	}
}

// Repeats, twins and predictions must pass over the dirty boards of a row.
func TestShortcutsSkipLeftovers(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", "f"}
	lines := []string{"lab"}
	for _, name := range names {
		lines = append(lines, "lab/"+name+" CUSTOM_BOARD=1")
	}
	farm := withClaim(t, withAfterUse(t, farmOf(t, lines...), "clean", names...), other, "b:CUSTOM_BOARD=1 e:CUSTOM_BOARD=1")
	farm = mustApply(t, farm, tree.Release{Consumers: []tree.UUID{other}})
	for _, predicts := range []bool{false, true} {
		var chooser Chooser
		var got []string
		s, chosenIn := farm, farm
		for i := range names {
			choice := newClaim(testUUID(1000+i), groupOf("", "CUSTOM_BOARD=1"))
			claim, predicted := tree.Claim{}, false
			if predicts {
				claim, predicted = chooser.Predict(chosenIn, choice)
			}
			if predicted {
				s = mustApply(t, s, claim)
			} else if _, next, err := chooser.Choose(s, 2, choice); err == nil {
				s, chosenIn = next, next
			}
			if c, ok := s.FindConsumer(choice.Consumers[0].Consumer); ok {
				got = append(got, c.Allocations()[0].Provider.Name())
			}
		}
		if want := []string{"a", "c", "d", "f"}; !slices.Equal(got, want) {
			t.Errorf("with predictions %t: got the boards %v, want %v", predicts, got, want)
		}
	}
}
