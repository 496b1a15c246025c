package candidates

import (
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// This file checks Choose against a model of a farm that shares no code with the search.

// modelPatterns maps values of GPUs.Model to the testModels that they accept.
var modelPatterns = map[string][]string{
	"":                   {"t4", "a100", "h100", "mig"},
	"a100":               {"a100", "mig"},
	"!h100":              {"t4", "a100", "mig"},
	"t4|h100":            {"t4", "h100"},
	"!t4, !mig":          {"a100", "h100"},
	"a100|tesla t4,!mig": {"t4", "a100"},
	"!80gb":              {"t4", "mig"},
}

var nominalSizes = map[string]int64{"t4": 16, "a100": 80, "h100": 80, "mig": 20}

type farmCard struct {
	name, model      string
	host             int
	ratio, used      int64
	marked, cordoned bool // marked means that it has CUSTOM_X
}

type farmHost struct {
	rack   int
	cpus   int64
	member bool // of aggregate 1
}

// farmCase is a farm, and the flags of a search.
type farmCase struct {
	racks int
	hosts []farmHost
	cards []farmCard

	gpus, count      int
	model            string
	gib, cpus        int64
	trait, member    int // 1 requires it, and -1 forbids it
	below            int // a rack, or -1
	spread, together bool
	prefer           Prefer
}

func randomFarmCase(rng *rand.Rand) *farmCase {
	rarely := func() bool { return rng.IntN(5) == 0 }
	sign := func() int { return []int{0, 0, 0, 0, 1, -1}[rng.IntN(6)] }
	f := &farmCase{racks: 1 + rng.IntN(3), gpus: 1 + rng.IntN(3), count: 1 + rng.IntN(3), below: -1, trait: sign(), member: sign(), prefer: Prefer(rng.IntN(3))}
	models := []string{"t4", "t4", "a100", "a100", "h100", "h100", "mig", "vfio"}
	for h := range 2 + rng.IntN(3) {
		f.hosts = append(f.hosts, farmHost{rack: rng.IntN(f.racks), cpus: 1 + rng.Int64N(6), member: rng.IntN(2) == 0})
		usual := models[rng.IntN(len(models))]
		for i := range 1 + rng.IntN(5) {
			c := farmCard{name: fmt.Sprintf("h%d-%d", h, i), model: usual, host: h, ratio: 1 + rng.Int64N(3), marked: rng.IntN(2) == 0, cordoned: rng.IntN(12) == 0}
			if rarely() {
				c.model = models[rng.IntN(len(models))]
			}
			c.used = rng.Int64N(2) * rng.Int64N(c.ratio+1)
			f.cards = append(f.cards, c)
		}
	}
	if rng.IntN(2) == 0 {
		f.model = slices.Sorted(maps.Keys(modelPatterns))[rng.IntN(len(modelPatterns))]
	}
	if rarely() {
		f.gib = []int64{16, 17, 40}[rng.IntN(3)]
	}
	if rarely() {
		f.below = rng.IntN(f.racks)
	}
	f.cpus, f.spread = rng.Int64N(3), rng.IntN(3) == 0
	f.together = !f.spread && rarely()
	return f
}

func (f *farmCase) world(rng *rand.Rand) (w world) {
	for r := range f.racks {
		w = append(w, &testProvider{name: fmt.Sprint("r", r), traits: []string{"CUSTOM_RACK"}})
	}
	w = append(w, &testProvider{name: "other", traits: []string{"CUSTOM_X"}})
	for i, h := range f.hosts {
		p := &testProvider{name: fmt.Sprint("h", i), parent: fmt.Sprint("r", h.rack), traits: []string{computeNodeTrait}, inventories: []testInventory{{class: "VCPU", total: h.cpus}}}
		if h.member {
			p.aggregates = []int{1}
		}
		w = append(w, p)
	}
	for _, c := range f.cards {
		facts := testModels[c.model]
		facts.Link = rng.IntN(3)
		p := &testProvider{name: c.name, parent: fmt.Sprint("h", c.host), traits: facts.Traits(), cordoned: c.cordoned}
		p.inventories = []testInventory{{class: "PGPU", total: 1, ratio: c.ratio, used: c.used}}
		if c.marked {
			p.traits = append(p.traits, "CUSTOM_X")
		}
		w = append(w, p)
	}
	return w
}

func (f *farmCase) choice(w world) *Choice {
	c := &Choice{Request: *oneModel(int64(f.gpus), f.model, f.gib), Together: f.together}
	r, g := &c.Request, &c.Request.Groups[0]
	r.Prefer = f.prefer
	if f.cpus > 0 {
		g.Resources = append(g.Resources, Resource{"VCPU", f.cpus})
	}
	switch f.trait {
	case 1:
		g.Required = [][]string{{"CUSTOM_X"}}
	case -1:
		g.Forbidden = []string{"CUSTOM_X"}
	}
	switch f.member {
	case 1:
		g.MemberOf = [][]tree.UUID{{testUUID(1001)}}
	case -1:
		g.NotMember = []tree.UUID{testUUID(1001)}
	}
	if f.below >= 0 {
		r.Below = w.uuid(fmt.Sprint("r", f.below))
	}
	if f.spread || f.together {
		c.Level = "rack"
	}
	for i := range f.count {
		c.Consumers = append(c.Consumers, tree.ConsumerClaim{Consumer: testUUID(5000 + i), Project: "p", User: "u"})
	}
	return c
}

// meets reports whether one consumer's cards meet all flags, ignoring what is claimed.
func (f *farmCase) meets(cards []farmCard) bool {
	return len(cards) == f.gpus && !slices.ContainsFunc(cards, func(c farmCard) bool {
		h := f.hosts[c.host]
		return c.host != cards[0].host || c.model != cards[0].model || c.cordoned ||
			!slices.Contains(modelPatterns[f.model], c.model) || nominalSizes[c.model] < f.gib || c.model == "mig" && f.gpus*f.count > 1 ||
			f.trait != 0 && c.marked != (f.trait > 0) || f.member != 0 && h.member != (f.member > 0) || f.below >= 0 && h.rack != f.below
	})
}

// judge reports whether the cards of all consumers fit together. It also returns the number of
// consumers in each rack, largest first, and how often a card is shared.
func (f *farmCase) judge(all [][]farmCard) (perRack []int, shared int, ok bool) {
	perRack = make([]int, f.racks)
	jobs, cpus := map[string]int64{}, map[int]int64{}
	for _, cards := range all {
		host := cards[0].host
		perRack[f.hosts[host].rack]++
		if cpus[host] += f.cpus; cpus[host] > f.hosts[host].cpus || cards[0].model != all[0][0].model {
			return nil, 0, false
		}
		for _, c := range cards {
			if jobs[c.name]++; c.used+jobs[c.name] > c.ratio {
				return nil, 0, false
			} else if c.used+jobs[c.name] > 1 {
				shared++
			}
		}
	}
	slices.Sort(perRack)
	slices.Reverse(perRack)
	return perRack, shared, !f.together || perRack[0] == len(all)
}

// optimum tries every placement. It returns the most even spread, or nil if nothing fits, and the
// least sharing.
func (f *farmCase) optimum() (evenest []int, leastShared int) {
	var sets [][]farmCard
	for h := range f.hosts {
		own := slices.DeleteFunc(slices.Clone(f.cards), func(c farmCard) bool { return c.host != h })
		for mask := range uint(1) << len(own) {
			var set []farmCard
			for rest := mask; rest != 0; rest &= rest - 1 {
				set = append(set, own[bits.TrailingZeros(rest)])
			}
			if f.meets(set) {
				sets = append(sets, set)
			}
		}
	}
	leastShared = f.gpus * f.count
	var extend func(all [][]farmCard, from int)
	extend = func(all [][]farmCard, from int) {
		for i := from; i < len(sets); i++ {
			next := append(slices.Clip(all), sets[i])
			switch perRack, shared, ok := f.judge(next); {
			case !ok:
			case len(next) < f.count:
				extend(next, i)
			default:
				if leastShared = min(leastShared, shared); evenest == nil || slices.Compare(perRack, evenest) < 0 {
					evenest = perRack
				}
			}
		}
	}
	extend(nil, 0)
	return evenest, leastShared
}

// check returns what is wrong with a claim.
func (f *farmCase) check(s *tree.State, claim tree.Claim) error {
	var all [][]farmCard
	for _, consumer := range claim.Consumers {
		var cards []farmCard
		cpus := map[string]int64{}
		for _, a := range consumer.Allocations {
			p, _ := s.Find(a.Provider)
			if a.Class == "VCPU" {
				cpus[p.Name()] += a.Amount
			} else if cards = append(cards, f.cards[slices.IndexFunc(f.cards, func(c farmCard) bool { return c.name == p.Name() })]); a.Amount != 1 {
				return fmt.Errorf("got %d shares of %s, want 1", a.Amount, p.Name())
			}
		}
		if !f.meets(cards) || cpus[fmt.Sprint("h", cards[0].host)] != f.cpus {
			return fmt.Errorf("got %+v and the CPUs %v, which do not meet the flags", cards, cpus)
		}
		all = append(all, cards)
	}
	perRack, shared, ok := f.judge(all)
	evenest, leastShared := f.optimum()
	switch {
	case !ok || len(all) != f.count:
		return fmt.Errorf("got %+v, which do not fit together", all)
	case f.spread && !slices.Equal(perRack, evenest):
		return fmt.Errorf("got %v consumers per rack, want %v", perRack, evenest)
	case !f.spread && shared > leastShared && (f.count == 1 || leastShared == 0):
		return fmt.Errorf("got %+v with %d shared cards, want %d", all, shared, leastShared)
	}
	return nil
}

func TestGPUChoicesAgainstBruteForce(t *testing.T) {
	t.Parallel()
	const seed = 1
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	met, refused := 0, 0
	for range 3000 {
		f := randomFarmCase(rng)
		w := f.world(rng)
		s := w.state(t)
		claim, _, err := Choose(s, 2, f.choice(w))
		if err == nil {
			met, err = met+1, f.check(s, claim)
		} else if _, ok := errors.AsType[*NoRoom](err); ok {
			refused, err = refused+1, nil
			if evenest, _ := f.optimum(); evenest != nil {
				err = errors.New("got a refusal, although the request fits")
			}
		}
		if err != nil {
			t.Fatalf("Choose() does not agree with brute force on %+v:\n%v", f, err)
		}
	}
	if met < 500 || refused < 500 {
		t.Errorf("%d requests were met and %d refused, want at least 500 of each", met, refused)
	}
}

func TestAmbiguousModelIsRejected(t *testing.T) {
	t.Parallel()
	s := gpuFarm("t4").state(t)
	for _, model := range []string{"!", "t4|", "t4,", "!t4|h100", "t4|!h100", "a100 !80gb", "!!t4"} {
		_, err := New(s, oneModel(1, model, 0), nil)
		if e, ok := errors.AsType[*Error](err); !ok || e.Field != "gpus.model" {
			t.Errorf("%q: got %v, want an error in gpus.model", model, err)
		}
	}
}
