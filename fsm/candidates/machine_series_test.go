package candidates

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/testseed"
)

var seriesWorlds = flag.Int("series-worlds", 200, "how many random worlds TestSeriesEqualsSeparateSearches fills")

// placed returns the claims of as many consumers as fit, and the steps that it took to place them.
func placed(s *tree.State, c Choice) (claims []tree.ConsumerClaim, steps int, err error) {
	p := &choiceBuilder{choice: &c, at: 2, state: s, stepsLeft: c.Request.MaxSteps}
	err = p.placeAll()
	return p.claim.Consumers, c.Request.MaxSteps - p.stepsLeft, err
}

func randomSeriesCase(rng *rand.Rand) (w world, c Choice) {
	switch rng.IntN(7) {
	case 0:
		w = randomFarm(rng)
		c.Request = *randomFarmRequest(rng, w)
	case 1:
		w = randomLabs(rng)
		c.Request = *randomLabRequest(rng, w)
	case 2:
		f := randomFarmCase(rng)
		w = f.world(rng)
		c = *f.choice(w)
	case 3: // deeper than ordinaryDepth, with branches
		w = world{{name: "top"}}
		for i := range 60 {
			parent := w[max(0, len(w)-1-rng.IntN(3))].name
			w = append(w, &testProvider{name: fmt.Sprint("p", i), parent: parent, inventories: []testInventory{{class: "CUSTOM_BENCH", total: 1 + rng.Int64N(3)}}})
		}
		c.Request = Request{Nested: true, Rules: OneMachine, Groups: []Group{newGroup(oneOf(rng, "", "_1"), Resource{"CUSTOM_BENCH", 1 + rng.Int64N(3)})}}
	case 4: // flat
		for i := range 12 {
			inventories := []testInventory{{class: "VCPU", total: 2 + rng.Int64N(4), reserved: rng.Int64N(2)}, {class: "MEMORY_MB", total: 2 + rng.Int64N(6), used: rng.Int64N(2)}}
			w = append(w, &testProvider{name: fmt.Sprint("p", i), inventories: inventories, cordoned: rng.IntN(10) == 0})
		}
		c.Request = Request{Nested: true, Rules: OneMachine, Groups: []Group{newGroup(oneOf(rng, "", "_1"), Resource{"VCPU", 1 + rng.Int64N(2)}, Resource{"MEMORY_MB", 2})}}
		c.Request.Random = rng.IntN(4) == 0
	default:
		wide := oneOf(rng, randomWideCase, randomSubnetsCase, randomPackingCase)(rng)
		w, c.Request = wide.world, *wide.request()
	}
	factor := oneOf[int64](rng, 1, 1, 3, 8) // so that more consumers fit
	for _, p := range w {
		p.inventories = append([]testInventory(nil), p.inventories...)
		for i := range p.inventories {
			p.inventories[i].total *= factor
		}
	}
	c.Request.Prefer, c.Request.MaxSteps = Prefer(rng.IntN(3)), 10*wideSteps
	c.Consumers = consumers(1<<22, 4*minSeries)
	return w, c
}

func TestSeriesEqualsSeparateSearches(t *testing.T) {
	first, long := testseed.Get(t), 0
	for i := range uint64(*seriesWorlds) {
		w, c := randomSeriesCase(rand.New(rand.NewPCG(first+i, 3)))
		s, separate := w.state(t), c
		separate.Request.listTwins = true
		want, _, wantErr := placed(s, separate)
		if wantErr == ErrTooHard { //nolint:errorlint // it is never wrapped
			continue
		}
		got, _, gotErr := placed(s, c)
		if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Fatalf("seed %d: %+v: got %v, %v; want %v, %v", first+i, c.Request, got, gotErr, want, wantErr)
		}
		if len(want) > 2 {
			long++
		}
	}
	if want := *seriesWorlds / 10; long < want {
		t.Errorf("seed %d: got %d worlds with room for three consumers, want at least %d", first, long, want)
	}
}

// Eight times the consumers among eight times the providers take about eight times the steps, and not 64 times.
func TestStepsOfManyConsumers(t *testing.T) {
	bench := &testProvider{inventories: one("CUSTOM_BENCH")}
	gpu := &testProvider{inventories: one("PGPU"), traits: testModels["h100"].Traits()}
	below := func(thing *testProvider, traits ...string) func(int) world {
		return func(size int) world {
			w := world{{name: "site"}}
			for i := range size / 4 {
				name := fmt.Sprint("place", i)
				w = append(w, &testProvider{name: name, parent: "site", traits: traits}).addLike(thing, name, 4)
			}
			return w
		}
	}
	chain := func(size int) world {
		w := world{{name: "level0"}}
		for i := range size {
			name := fmt.Sprint("level", i+1)
			w = append(w, &testProvider{name: name, parent: fmt.Sprint("level", i)}).addLike(bench, name, 1)
		}
		return w
	}
	twins := func(size int) world { return world{{name: "site"}}.addLike(bench, "site", 4*size) }
	benches := func(n int64) *Request {
		return &Request{Nested: true, Rules: OneMachine, Groups: []Group{newGroup("", Resource{"CUSTOM_BENCH", n})}}
	}
	for name, c := range map[string]struct {
		world   func(size int) world
		request *Request
	}{
		"benches in labs":  {below(bench), benches(1)},
		"benches on hosts": {below(bench, computeNodeTrait), benches(1)},
		"GPUs on hosts":    {below(gpu, computeNodeTrait), oneModel(1, "", 0)},
		"a chain":          {chain, benches(1)},
		"pairs of twins":   {twins, benches(2)},
	} {
		for _, prefer := range []Prefer{Any, Pack, Spread} {
			var steps [2]int
			for i, size := range []int{128, 1024} {
				choice := Choice{Request: *c.request, Consumers: consumers(1<<22, size/2)}
				choice.Request.Prefer, choice.Request.MaxSteps = prefer, 1<<30
				var err error
				if _, steps[i], err = placed(c.world(size).state(t), choice); err != nil {
					t.Fatalf("%s: got the error %v, want room for all consumers", name, err)
				}
			}
			if steps[1] > 16*steps[0] {
				t.Errorf("%s, preference %d: got %d steps for 64 consumers and %d for 512, want at most 16 times as many", name, prefer, steps[0], steps[1])
			}
		}
	}
}
