package candidates

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// predictAll makes a choice for r, and then up to limit predictions. It checks each of them against a search on a state
// with all earlier claims. It returns how many there were, and how many of them have changed the provider.
func predictAll(t *testing.T, s *tree.State, r Request, limit int) (predictions, moves int) {
	t.Helper()
	var m Chooser
	last, s, err := m.Choose(s, 2, &Choice{Request: r, Consumers: consumers(1<<22, 1)})
	for applied := s; err == nil && predictions < limit; predictions++ {
		choice := &Choice{Request: r, Consumers: consumers(1<<22+1+predictions, 1)}
		got, ok := m.Predict(s, choice)
		if !ok {
			break
		}
		var want tree.Claim
		want, applied, err = Choose(applied, 2, choice)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("prediction %d for %+v: got the claim %v; want %v, %v", predictions, r, got, want, err)
		}
		if got.Consumers[0].Allocations[0] != last.Consumers[0].Allocations[0] {
			moves++
		}
		last = got
	}
	return predictions, moves
}

func TestPredictionsEqualSearches(t *testing.T) {
	first := testseed.Get(t)
	var predictions, moves int
	for i := range uint64(*wideWorlds) {
		rng := rand.New(rand.NewPCG(first+i, 4))
		c := []func(*rand.Rand) wideCase{randomWideCase, randomSubnetsCase, randomWideCase, randomPackingCase, randomPoolsCase}[(first+i)%5](rng)
		s := c.world.state(t)
		for range 6 {
			r := c.request()
			r.MaxSteps = wideSteps
			r.Groups, r.SameSubtree = r.Groups[:1], nil
			r.Groups[0].Resources = r.Groups[0].Resources[:min(1, len(r.Groups[0].Resources))]
			if resources := r.Groups[0].Resources; len(resources) > 0 && rng.IntN(2) == 0 {
				resources[0].Amount = 1 // so that a provider often has room for several claims
			}
			n, moved := predictAll(t, s, *r, 12)
			predictions, moves = predictions+n, moves+moved
		}
	}
	if minimum := *wideWorlds / 2; predictions-moves < minimum || moves < minimum {
		t.Errorf("seed %d: got %d predictions of the same provider and %d of a twin, want at least %d of each", first, predictions-moves, moves, minimum)
	}
}

func addressesBelow(provider tree.UUID) Request {
	return Request{Rules: OneMachine, Nested: true, Below: provider, Groups: []Group{newGroup("", Resource{"IPV4_ADDRESS", 100})}}
}

func TestPredictionsInPoolsOfIDs(t *testing.T) {
	for name, c := range map[string]struct {
		subnets int
		below   tree.UUID
		want    int
	}{
		"the only pool, until it is full": {1, tree.UUID{}, 9},
		"a named one of equal pools":      {2, testUUID(1), 9},
		"any of equal pools":              {2, tree.UUID{}, 0},
	} {
		if got, _ := predictAll(t, siteWithSubnets(t, 0, c.subnets), addressesBelow(c.below), 20); got != c.want {
			t.Errorf("%s: got %d predictions, want %d", name, got, c.want)
		}
	}
}

// Only its execution shows whether such a claim is rejected.
func TestNoPredictionIfMoreThanRoomMatters(t *testing.T) {
	choice := func(n int) *Choice {
		return &Choice{Request: addressesBelow(testUUID(1)), Consumers: consumers(n, 1)}
	}
	for name, change := range map[string]func(*Choice){
		"the chosen consumer":  func(c *Choice) { *c = *choice(100) },
		"a predicted consumer": func(c *Choice) { *c = *choice(101) },
		"two consumers":        func(c *Choice) { c.Consumers = consumers(102, 2) },
		"another project":      func(c *Choice) { c.Consumers[0].Project = "other" },
		"another lease":        func(c *Choice) { c.Lease = 5 },
		"another request":      func(c *Choice) { c.Request.Groups[0].Resources[0].Amount++ },
		"a name":               func(c *Choice) { c.Names = []string{"vm"} },
		"a precondition":       func(c *Choice) { c.Preconditions = make([]tree.Precondition, 1) },
		"a level":              func(c *Choice) { c.Level = computeNodeTrait },
		"an amendment":         func(c *Choice) { c.Amend = &Amendment{} },
		"a job's details":      func(c *Choice) { c.Details.Host = "a" },
	} {
		var m Chooser
		_, s, err := m.Choose(siteWithSubnets(t, 0, 1), 2, choice(100))
		if _, ok := m.Predict(s, choice(101)); !ok {
			t.Fatalf("got no prediction after a choice with the error %v, want one", err)
		}
		c := choice(102)
		change(c)
		if claim, ok := m.Predict(s, c); ok {
			t.Errorf("%s: got the prediction %v, want none", name, claim)
		}
	}
}

// A claim that exceeds a limit must be refused without an entry in the log.
func TestNoPredictionUnderLimits(t *testing.T) {
	choice := func(n int) *Choice {
		return &Choice{Request: addressesBelow(testUUID(1)), Consumers: []tree.ConsumerClaim{{Consumer: testUUID(n), Project: "p", User: "u"}}}
	}
	for _, limit := range []tree.Op{
		tree.SetLimit{Project: "p", Class: "IPV4_ADDRESS", Amount: 150},
		tree.SetUserLimit{User: tree.EveryUser, Class: "IPV4_ADDRESS", Amount: 150},
	} {
		s, _, err := siteWithSubnets(t, 0, 1).Apply(1, tree.Txn{Ops: []tree.Op{limit}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var m Chooser
		if _, s, err = m.Choose(s, 2, choice(100)); err != nil {
			t.Fatal(err)
		}
		if claim, ok := m.Predict(s, choice(101)); ok {
			t.Errorf("after %+v: got the prediction %v, want none", limit, claim)
		}
	}
}
