package candidates

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// shortcutFarm has twins that fill up quickly, and equal pools. Their names are in the order of their UUIDs.
func shortcutFarm(t *testing.T, sharing bool) (s *tree.State, names []string) {
	lines := []string{"r0 CUSTOM_RACK CUSTOM_A +1", "r1 CUSTOM_RACK +1 +2"}
	for i := range 8 {
		lines = append(lines, fmt.Sprintf("r%d/h%d host VCPU=3 %s", i/4, i, []string{"CUSTOM_B", ""}[i/2%2]))
	}
	for i, facts := range []string{"+1", "+1", "+1 CUSTOM_B", "+1 CUSTOM_B", "+2", "+2"} {
		if sharing {
			facts += " shares"
		}
		lines = append(lines, fmt.Sprintf("n%d %s IPV4_ADDRESS=@10.0.%[1]d.1-10.0.%[1]d.%[3]d", i, facts, 6+i%2*3))
	}
	lines = append(lines, "g host", "g/g0 PGPU=1", "g/g1 PGPU=1", "g/g2 PGPU=1")
	for _, line := range lines {
		path, _, _ := strings.Cut(line, " ")
		names = append(names, path[strings.Index(path, "/")+1:])
	}
	return farmOf(t, lines...), names
}

// A variation sets one field of a choice to a random value. provider is a random provider.
type variation func(rng *rand.Rand, c *Choice, provider tree.UUID)

func ofGroup(vary func(rng *rand.Rand, g *Group, provider tree.UUID)) variation {
	return func(rng *rand.Rand, c *Choice, provider tree.UUID) { vary(rng, &c.Request.Groups[0], provider) }
}

func anyTrait(rng *rand.Rand) []string { return []string{oneOf(rng, "CUSTOM_A", "CUSTOM_B")} }

func anyAggregate(rng *rand.Rand) []tree.UUID { return []tree.UUID{testUUID(1<<22 + 1 + rng.IntN(2))} }

// fieldVariations has an entry for each field that the shortcuts know. It is nil only for a field that has entries
// for its parts, that the test sets anyway, or that no caller can set to anything that Choose reads.
var fieldVariations = map[string]variation{
	"Choice.Request": nil, "Choice.Preconditions": nil, "Choice.Terms": nil, "Choice.Amend": nil,
	"Choice.Consumers": func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Consumers = consumers(0, oneOf(rng, 2, minSeries+2)) },
	"Choice.Names":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Names = []string{"taken-by-the-first"} },
	"Choice.For":       func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.For = oneOf[int64](rng, -1, 60e6) },
	"Choice.Lease":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Lease = 30 },
	"Choice.Outer":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Outer = testUUID(1 << 22) },
	"Choice.Details":   func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Details.Host = "a" },
	"Choice.Level":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Level = "rack" },
	"Choice.Together":  func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Level, c.Together = "rack", true },
	"Choice.Remember": func(_ *rand.Rand, c *Choice, _ tree.UUID) {
		c.Remember, c.Request.Groups[0].Forbidden = true, []string{"CUSTOM_B"}
	},

	"ConsumerClaim.Consumer": nil, "ConsumerClaim.Allocations": nil,
	"ConsumerClaim.Project": func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Consumers[0].Project = validOrNot(rng) },
	"ConsumerClaim.User":    func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Consumers[0].User = validOrNot(rng) },
	"ConsumerClaim.Type":    func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Consumers[0].Type = validOrNot(rng) },
	"HoldTerms.Grace":       func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Terms.Grace = 5 },
	"HoldTerms.Backfill":    func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Terms.Backfill = true },

	"Request.Options": nil, "Request.GPUs": nil, "Request.Stop": nil, "Request.Brief": nil,
	"Request.listTwins": nil, "Request.noShortcuts": nil, "Request.views": nil, "Request.kept": nil,
	"Request.Groups": func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Groups = withSecondGroup(c.Request.Groups) },
	"Request.Policy": func(_ *rand.Rand, c *Choice, _ tree.UUID) {
		c.Request.Groups, c.Request.Policy = withSecondGroup(c.Request.Groups), Isolate
	},
	"Request.SameSubtree": func(_ *rand.Rand, c *Choice, _ tree.UUID) {
		c.Request.Groups, c.Request.SameSubtree = withSecondGroup(c.Request.Groups), [][]string{{"a", "b"}}
	},
	"Request.RootRequired":  func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Request.RootRequired = anyTrait(rng) },
	"Request.RootForbidden": func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Request.RootForbidden = anyTrait(rng) },
	"Request.Below":         func(_ *rand.Rand, c *Choice, p tree.UUID) { c.Request.Below = p },
	"Request.InOne":         func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Request.InOne = oneOf(rng, Tree, "rack") },
	"Request.Avoid":         func(_ *rand.Rand, c *Choice, p tree.UUID) { c.Request.Avoid = []tree.UUID{p} },
	"Request.InService":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.InService = true },
	"Request.Rules":         func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Rules = PerClass },
	"Request.Nested":        func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Nested = false },
	"Request.Limit":         func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Limit = 2 },

	"Options.MaxGenerated": func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.MaxGenerated = 2 },
	"Options.MaxSteps":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.MaxSteps = wideSteps },
	"Options.Order":        func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Order = BreadthFirst },
	"Options.Prefer":       func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Prefer = oneOf(rng, Pack, Spread) },
	"Options.Random":       func(_ *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Random = true },
	"Options.Seed":         func(rng *rand.Rand, c *Choice, _ tree.UUID) { c.Request.Random, c.Request.Seed = true, rng.Uint64() },

	"GPUs.several": nil, "GPUs.only": nil, "GPUs.excluded": nil, "GPUs.mostFree": nil,
	"GPUs.Model":     func(_ *rand.Rand, c *Choice, _ tree.UUID) { askForGPU(c, GPUs{Model: "h100"}) },
	"GPUs.MemoryMiB": func(_ *rand.Rand, c *Choice, _ tree.UUID) { askForGPU(c, GPUs{MemoryMiB: 1}) },
	"GPUs.OneModel":  func(_ *rand.Rand, c *Choice, _ tree.UUID) { askForGPU(c, GPUs{OneModel: true}) },

	"Group.Suffix":    ofGroup(func(_ *rand.Rand, g *Group, _ tree.UUID) { g.Suffix = "a" }),
	"Group.Resources": ofGroup(func(_ *rand.Rand, g *Group, _ tree.UUID) { g.Resources = []Resource{{"VCPU", 1}, anAddress} }),
	"Group.IDs": ofGroup(func(rng *rand.Rand, g *Group, _ tree.UUID) {
		named := groupOf("", fmt.Sprintf("IPV4_ADDRESS=@10.0.%d.3", rng.IntN(6)))
		g.Resources, g.IDs = named.Resources, named.IDs
	}),
	"Group.Required":  ofGroup(func(rng *rand.Rand, g *Group, _ tree.UUID) { g.Required = [][]string{anyTrait(rng)} }),
	"Group.Forbidden": ofGroup(func(rng *rand.Rand, g *Group, _ tree.UUID) { g.Forbidden = anyTrait(rng) }),
	"Group.MemberOf":  ofGroup(func(rng *rand.Rand, g *Group, _ tree.UUID) { g.MemberOf = [][]tree.UUID{anyAggregate(rng)} }),
	"Group.NotMember": ofGroup(func(rng *rand.Rand, g *Group, _ tree.UUID) { g.NotMember = anyAggregate(rng) }),
	"Group.InTree":    ofGroup(func(_ *rand.Rand, g *Group, p tree.UUID) { g.InTree = p }),

	"Resource.Class":  nil,
	"Resource.Amount": ofGroup(func(_ *rand.Rand, g *Group, _ tree.UUID) { g.Resources = []Resource{{g.Resources[0].Class, 2}} }),
}

func validOrNot(rng *rand.Rand) string { return oneOf(rng, "OTHER", strings.Repeat("A", 999)) }

func withSecondGroup(groups []Group) []Group {
	first := groups[0]
	first.Suffix = "a"
	return []Group{first, newGroup("b", first.Resources[0])}
}

func askForGPU(c *Choice, gpus GPUs) {
	c.Request.GPUs, c.Request.Groups = &gpus, []Group{newGroup("", Resource{"PGPU", 1})}
}

func TestShortcutsKnowEveryField(t *testing.T) {
	for typ, unknown := range map[reflect.Type][]int{
		reflect.TypeFor[Choice](): choiceFields.unknown, reflect.TypeFor[tree.ConsumerClaim](): consumerFields.unknown,
		reflect.TypeFor[tree.HoldTerms](): termsFields.unknown, reflect.TypeFor[Request](): requestFields.unknown,
		reflect.TypeFor[Options](): optionsFields.unknown, reflect.TypeFor[GPUs](): gpusFields.unknown,
		reflect.TypeFor[Group](): groupFields.unknown, reflect.TypeFor[Resource](): resourceFields.unknown,
	} {
		for field := range typ.Fields() {
			name := typ.Name() + "." + field.Name
			if slices.Contains(unknown, field.Index[0]) {
				t.Errorf("%s is new, and turns off all shortcuts: decide in Choice.allows which of them it allows", name)
			}
			if _, varied := fieldVariations[name]; !varied {
				t.Errorf("%s is new: add it to fieldVariations", name)
			}
		}
	}
}

func TestPredictionKnowsTheNewestRules(t *testing.T) {
	if predictedRules != tree.RulesNewest {
		t.Errorf("got predictions up to the rules %d, want %d: turn off predictClaim for each claim that the new rules "+
			"can reject although it has room, and then raise predictedRules", predictedRules, tree.RulesNewest)
	}
}

func TestUnknownFieldTurnsOffAllShortcuts(t *testing.T) {
	s, _ := shortcutFarm(t, true)
	c := newClaim(web, groupOf("", "IPV4_ADDRESS=1"))
	all := []shortcut{repeatResult, nextTwin, resumeSearch, predictClaim, emptiestPool, growInPlace}
	known := requestFields
	t.Cleanup(func() { requestFields = known })
	field, _ := reflect.TypeFor[Request]().FieldByName("Brief")
	requestFields = fieldSet[Request]{unknown: field.Index}
	for _, c.Request.Brief = range []bool{false, true} {
		for _, which := range all {
			if got := c.allows(which, s, &c.Request); got == c.Request.Brief {
				t.Errorf("unknown field set = %t: got shortcut %d allowed = %t, want the opposite", c.Request.Brief, which, got)
			}
		}
	}
	future := s.WithRules(predictedRules + 1)
	if plain := newClaim(web, groupOf("", "VCPU=1")); plain.allows(predictClaim, future, &plain.Request) {
		t.Error("got a prediction under unknown rules, want none")
	}
}

// randomChoice returns a choice of one unit of a class, with a few random variations.
func randomChoice(rng *rand.Rand, class string, providers int) (c *Choice, varied []string) {
	c = &Choice{Request: onMachine(newGroup("", Resource{class, 1})), Consumers: consumers(0, 1)}
	fields := slices.Sorted(maps.Keys(fieldVariations))
	for n := rng.IntN(3); len(varied) < n; {
		if field := oneOf(rng, fields...); fieldVariations[field] != nil {
			fieldVariations[field](rng, c, testUUID(1+rng.IntN(providers)))
			varied = append(varied, field)
		}
	}
	return c, varied
}

// Runs of equal choices follow each other, as on a leader. Each gets what a search for each consumer finds.
func TestShortcutsChangeNoChoice(t *testing.T) {
	first := testseed.Get(t)
	predictions := 0
	for _, sharing := range []bool{false, true} {
		farm, names := shortcutFarm(t, sharing)
		for i := range uint64(*wideWorlds * 4) {
			rng := rand.New(rand.NewPCG(first+i, 5))
			class, made := oneOf(rng, "VCPU", anAddress.Class), 0
			var m Chooser
			chosen, applied := farm, farm // without and with the predictions since the last choice
			for range 4 {
				c, varied := randomChoice(rng, class, len(names))
				for range 1 + rng.IntN(6) {
					c.Consumers = slices.Clone(c.Consumers)
					for k := range c.Consumers {
						c.Consumers[k].Consumer = testUUID(1<<22 + made)
						made++
					}
					searched := *c
					searched.Request.noShortcuts = true
					want, next, wantErr := Choose(applied, 2, &searched)
					got, predicted := m.Predict(chosen, c)
					var gotErr error
					if predicted {
						predictions++
					} else {
						got, next, gotErr = m.Choose(applied, 2, c)
						chosen = cmp.Or(next, applied)
					}
					if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
						t.Fatalf("seed %d, %v varied, predicted = %t: got %v, %v; want %v, %v", first+i, varied, predicted, got, gotErr, want, wantErr)
					}
					applied = cmp.Or(next, applied)
				}
			}
		}
	}
	if predictions < *wideWorlds {
		t.Errorf("seed %d: got %d predictions, want at least %d", first, predictions, *wideWorlds)
	}
}

// The emptiest pool and growth in place prefer other providers than a search does. A search must accept them.
func TestPreferredPoolsMeetTheConditions(t *testing.T) {
	first := testseed.Get(t)
	farm, names := shortcutFarm(t, true)
	var pools []tree.UUID
	for p := range farm.ProvidersWithClass(anAddress.Class, 0) {
		pools = append(pools, p.UUID())
	}
	accepted := 0
	for i := range uint64(*wideWorlds * 8) {
		rng := rand.New(rand.NewPCG(first+i, 6))
		c, varied := randomChoice(rng, anAddress.Class, len(names))
		s := withClaim(t, farm, other, fmt.Sprintf("n%d:IPV4_ADDRESS=1", rng.IntN(len(pools))))
		choice := &Choice{Request: c.Request, Consumers: consumers(1<<22, 1)}
		if rng.IntN(2) == 0 {
			choice.Consumers[0].Consumer, choice.Amend = other, &Amendment{}
		}
		_, next, err := Choose(s, 2, choice)
		if err != nil {
			continue
		}
		searched := &Choice{Request: c.Request, Consumers: consumers(1<<22, 1)}
		for _, pool := range pools {
			if usedOf(s, pool) == usedOf(next, pool) {
				searched.Request.Avoid = append(slices.Clip(searched.Request.Avoid), pool)
			}
		}
		if _, _, err := Choose(s, 2, searched); err != nil {
			t.Fatalf("seed %d, %v varied, amended = %t: got %v from a search of only the chosen pools, want a claim", first+i, varied, choice.Amend != nil, err)
		}
		accepted++
	}
	if accepted < *wideWorlds {
		t.Errorf("seed %d: got %d claims, want at least %d", first, accepted, *wideWorlds)
	}
}

func usedOf(s *tree.State, pool tree.UUID) int64 {
	p, _ := s.Find(tree.ByUUID(pool))
	inventory, _ := p.Inventory(anAddress.Class)
	return inventory.Used
}
