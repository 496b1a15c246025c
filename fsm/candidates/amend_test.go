package candidates

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func inventoryOf(class string, total int64, ids idset.Ranges) tree.InventoryOf {
	return tree.InventoryOf{Class: class, Inventory: tree.Inventory{Total: total, MinUnit: 1, MaxUnit: maxAmount, StepSize: 1, Ratio: tree.One}, IDs: ids}
}

// farmOf returns a state with one provider for each line. A line is "parent/name" or "name", followed by words: "host" and "shares"
// for those traits, another trait, +N for an aggregate, CLASS=TOTAL, or CLASS=@RANGES with an optional %SPACE.
func farmOf(t testing.TB, lines ...string) *tree.State {
	t.Helper()
	return farmAt(t, tree.RulesNewest, lines...)
}

// farmAt is farmOf for a version of the rules.
func farmAt(t testing.TB, rules tree.Rules, lines ...string) *tree.State {
	t.Helper()
	s := tree.New().WithRules(rules)
	var ops []tree.Op
	for i, line := range lines {
		words := strings.Fields(line)
		parent, name, hasParent := strings.Cut(words[0], "/")
		if !hasParent {
			parent, name = "", parent
		}
		p := tree.ByName(name)
		ops = append(ops, tree.CreateProvider{UUID: testUUID(i + 1), Name: name, Parent: tree.ByName(parent)})
		var traits []string
		var aggregates []tree.UUID
		for _, word := range words[1:] {
			class, value, isInventory := strings.Cut(word, "=")
			total, _ := strconv.ParseInt(value, 10, 64)
			text, space, _ := strings.Cut(strings.TrimPrefix(value, "@"), "%")
			switch {
			case isInventory && total > 0:
				ops = append(append(ops, classOp(class)...), tree.PutInventories{Provider: p, Inventories: []tree.InventoryOf{inventoryOf(class, total, "")}})
			case isInventory:
				ranges, err := idset.ParseRanges(text)
				if err != nil {
					t.Fatal(err)
				}
				inventory := inventoryOf(class, ranges.Count(), ranges)
				inventory.Space = space
				ops = append(append(ops, classOp(class)...), tree.PutInventories{Provider: p, Inventories: []tree.InventoryOf{inventory}})
			case word[0] == '+':
				n, _ := strconv.Atoi(word)
				aggregates = append(aggregates, testUUID(1<<22+n))
			case word == "host":
				traits = append(traits, computeNodeTrait)
			case word == "shares":
				traits = append(traits, sharingTrait)
			case !strings.HasPrefix(word, "CUSTOM_"):
				traits = append(traits, word)
			default:
				ops, traits = append(ops, tree.CreateTrait{Trait: word}), append(traits, word)
			}
		}
		if traits != nil {
			ops = append(ops, tree.ChangeTraits{Provider: p, Traits: traits})
		}
		if aggregates != nil {
			ops = append(ops, tree.ChangeAggregates{Provider: p, Aggregates: aggregates})
		}
		if len(ops) > 1000 || i == len(lines)-1 {
			s, ops = mustApply(t, s, ops...), nil
		}
	}
	return s
}

// partsOf parses words of the form [PROVIDER:]CLASS=AMOUNT, or with =@ID+ID.
func partsOf(text string) (all []Part) {
	for i, word := range strings.Fields(text) {
		what, value, _ := strings.Cut(word, "=")
		at := strings.IndexByte(what, ':')
		part := Part{Provider: what[:max(0, at)], Class: what[at+1:], Entry: i}
		part.Amount, _ = strconv.ParseInt(value, 10, 64)
		if ids, named := strings.CutPrefix(value, "@"); named {
			for text := range strings.SplitSeq(ids, "+") {
				id, _ := idset.Parse(text)
				part.IDs, part.Amount = append(part.IDs, id), part.Amount+1
			}
		}
		all = append(all, part)
	}
	return all
}

// groupOf returns a group with the amounts of partsOf.
func groupOf(suffix, text string, traits ...string) Group {
	g := Group{Suffix: suffix, IDs: map[string][]idset.ID{}}
	for _, part := range partsOf(text) {
		g.Resources = append(g.Resources, Resource{part.Class, part.Amount})
		if part.IDs != nil {
			g.IDs[part.Class] = part.IDs
		}
	}
	for _, trait := range traits {
		g.Required = append(g.Required, []string{trait})
	}
	return g
}

// withClaim returns s with a claim of the allocations of partsOf.
func withClaim(t testing.TB, s *tree.State, who tree.UUID, text string) *tree.State {
	t.Helper()
	claim := tree.ConsumerClaim{Consumer: who}
	for _, part := range partsOf(text) {
		claim.Allocations = append(claim.Allocations, tree.AllocationOf{Provider: tree.ByName(part.Provider), Class: part.Class, Amount: part.Amount, IDs: idset.ListOf(part.IDs)})
	}
	return mustApply(t, s, tree.Claim{Consumers: []tree.ConsumerClaim{claim}})
}

func newClaim(who tree.UUID, groups ...Group) *Choice {
	return &Choice{Request: Request{Rules: OneMachine, Nested: true, Groups: groups}, Consumers: []tree.ConsumerClaim{{Consumer: who}}}
}

func amendment(who tree.UUID, a Amendment, groups ...Group) *Choice {
	c := newClaim(who, groups...)
	c.Amend = &a
	return c
}

// outcomeOf returns the chosen claim in the form of partsOf, "no room", or the code and field of a rejection.
func outcomeOf(s *tree.State, c *Choice) string {
	_, next, err := Choose(s, 2, c)
	if _, ok := errors.AsType[*NoRoom](err); ok {
		return "no room"
	} else if e, ok := errors.AsType[*tree.Error](err); ok {
		return fmt.Sprint(e.Code, " at ", e.Field)
	} else if err != nil {
		return err.Error()
	}
	var words []string
	consumer, _ := next.FindConsumer(c.Consumers[0].Consumer)
	for j, a := range consumer.Allocations() {
		value := fmt.Sprint(a.Amount)
		if ids := consumer.IDs(j); ids != "" {
			value = "@" + strings.Join(ids.Strings(), "+")
		}
		words = append(words, a.Provider.Name()+":"+a.Class+"="+value)
	}
	return strings.Join(words, " ")
}

var web, other = tree.UUID{3, 1}, tree.UUID{3, 2}

// These are the rules that TestAmendmentsMatchModel leaves open, or whose farms it lacks.
func TestAmendmentPlaces(t *testing.T) {
	farm := farmOf(t, "big1 host +1", "big1/a0 PCPU=8", "a0/gpu-a0 PGPU=1", "big1/a1 PCPU=8", "a1/gpu-a1 PGPU=1", "big1/nfs shares +1 DISK_GB=100",
		"big2 host +1", "big2/b0 PCPU=8", "b0/gpu-b0 PGPU=1", "b0/gpu-b1 PGPU=1",
		"labs", "labs/lab1 CUSTOM_PORT=@100-109", "lab1/bench1a CUSTOM_BENCH=1", "lab1/bench1b CUSTOM_BENCH=1",
		"labs/lab2 CUSTOM_PORT=@200-209", "lab2/bench2a CUSTOM_BENCH=1", "lab2/bench2b CUSTOM_BENCH=1",
		"net1 shares +1 IPV4_ADDRESS=@10.1.0.1-10.1.0.3", "net2 shares +1 IPV4_ADDRESS=@10.2.0.1-10.2.0.9")
	below := func(c *Choice, provider string) *Choice {
		p, _ := farm.Find(tree.ByName(provider))
		c.Request.Below = p.UUID()
		return c
	}
	find := func(text string) *Choice { return amendment(web, Amendment{}, groupOf("", text)) }
	move := func(from string, groups ...Group) *Choice {
		return amendment(web, Amendment{Move: &Move{From: from}}, groups...)
	}
	migrate := func(from string) *Choice { return amendment(web, Amendment{Move: &Move{From: from, KeepSource: true}}) }
	const bench = "bench2a:CUSTOM_BENCH=1 lab2:CUSTOM_PORT=@200"
	for _, c := range []struct {
		name, has, othersHave string
		choice                *Choice
		want                  string
	}{
		{"a GPU near the CPUs", "a1:PCPU=4", "", find("PGPU=1"), "a1:PCPU=4 gpu-a1:PGPU=1"},
		{"then one of the same host", "a1:PCPU=4 gpu-a1:PGPU=1", "", find("PGPU=1"), "a1:PCPU=4 gpu-a1:PGPU=1 gpu-a0:PGPU=1"},
		{"but none of another", "a1:PCPU=4", "gpu-a0:PGPU=1 gpu-a1:PGPU=1", find("PGPU=1"), "no room"},
		{"below another host", "a1:PCPU=4", "", below(find("PGPU=1"), "big2"), "no room"},
		{"a port of the bench's lab", "bench2a:CUSTOM_BENCH=1", "", find("CUSTOM_PORT=1"), bench},
		{"a bench of the same lab", "bench2a:CUSTOM_BENCH=1", "", find("CUSTOM_BENCH=1"), "bench2a:CUSTOM_BENCH=1 bench2b:CUSTOM_BENCH=1"},
		{"a first address from the emptiest pool", "a0:PCPU=1", "", find("IPV4_ADDRESS=1"), "a0:PCPU=1 net2:IPV4_ADDRESS=@10.2.0.1"},
		{"a second from the same pool", "net1:IPV4_ADDRESS=@10.1.0.3", "", find("IPV4_ADDRESS=1"), "net1:IPV4_ADDRESS=@10.1.0.3+10.1.0.1"},
		{
			"the named id is the next in rotation for an added amount", "a0:PCPU=1", "",
			amendment(web, Amendment{Add: partsOf("net1:IPV4_ADDRESS=1")}, groupOf("eth1", "IPV4_ADDRESS=@10.1.0.1")), "a0:PCPU=1 net1:IPV4_ADDRESS=@10.1.0.1+10.1.0.2",
		},
		{
			"also if no machine can use the whole claim", "a0:PCPU=1 b0:PCPU=1", "",
			amendment(web, Amendment{Add: partsOf("lab1:CUSTOM_PORT=1")}, groupOf("", "CUSTOM_PORT=@100")), "a0:PCPU=1 b0:PCPU=1 lab1:CUSTOM_PORT=@100+101",
		},
		{"an id that it has", "net1:IPV4_ADDRESS=@10.1.0.3", "", find("IPV4_ADDRESS=@10.1.0.3"), "capacity_exceeded at find.groups[0].ids.IPV4_ADDRESS"},
		{"a shared pool below the host stays", "a0:PCPU=1 nfs:DISK_GB=5", "", move(""), "nfs:DISK_GB=5 b0:PCPU=1"},
		{"and is not dropped with it", "a0:PCPU=1 nfs:DISK_GB=5", "", amendment(web, Amendment{Drop: []Part{{Provider: "big1"}}}), "nfs:DISK_GB=5"},
		{"all parts of a host move", "a0:PCPU=1 gpu-a0:PGPU=1 a1:PCPU=2 gpu-a1:PGPU=1", "", amendment(web, Amendment{Move: &Move{Forget: true}}), "b0:PCPU=3 gpu-b0:PGPU=1 gpu-b1:PGPU=1"},
		{"a group replaces a moved amount", "a0:PCPU=1", "", move("", groupOf("cpus", "PCPU=5")), "b0:PCPU=5"},
		{"a GPU moves within its host", "a0:PCPU=1 gpu-a0:PGPU=1", "", move("gpu-a0"), "a0:PCPU=1 gpu-a1:PGPU=1"},
		{"one of two servers does not migrate to the other", "a0:PCPU=1 b0:PCPU=1", "", migrate("big1"), "no room"},
		{"nor to its other GPU", "gpu-a0:PGPU=1 gpu-b0:PGPU=1", "", migrate("big1"), "no room"},
		{"a GPU migrates within its host", "gpu-b0:PGPU=1 b0:PCPU=1", "", migrate("gpu-b0"), "gpu-b0:PGPU=1 b0:PCPU=1 gpu-b1:PGPU=1"},
		{"a move may unite different classes", "gpu-a0:PGPU=1 b0:PCPU=1", "", move("big1"), "b0:PCPU=1 gpu-b0:PGPU=1"},
		{"among things, a move does not guess", bench, "", move(""), "invalid at move.from"},
		{"a kept lab stays above the bench", bench, "", move("bench2a"), "lab2:CUSTOM_PORT=@200 bench2b:CUSTOM_BENCH=1"},
		{"even if it is full", bench, "bench2b:CUSTOM_BENCH=1", move("bench2a"), "no room"},
		{"or the move asks for another", bench, "", below(move("bench2a"), "lab1"), "no room"},
	} {
		s := withClaim(t, farm, web, c.has)
		if c.othersHave != "" {
			s = withClaim(t, s, other, c.othersHave)
		}
		if got := outcomeOf(s, c.choice); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// sitesOf returns ten sites with hosts and a subnet each, and licences for all. The claim web is on a host of the last site.
func sitesOf(t testing.TB, hosts int, oneTree bool) *tree.State {
	lines := []string{"world"}
	for site := range 10 {
		if oneTree {
			lines = append(lines, fmt.Sprintf("world/site%d +%[1]d", site))
		}
		for h := range hosts / 10 {
			if oneTree {
				lines = append(lines, fmt.Sprintf("site%d/host%[1]d-%d host VCPU=64 MEMORY_MB=4096", site, h))
			} else {
				lines = append(lines, fmt.Sprintf("host%d-%d host +%[1]d VCPU=64 MEMORY_MB=4096", site, h))
			}
		}
		lines = append(lines, fmt.Sprintf("net%d shares +%[1]d IPV4_ADDRESS=@10.%[1]d.0.0/16", site))
	}
	s := farmOf(t, append(lines, "seats shares +0 +1 +2 +3 +4 +5 +6 +7 +8 +9 CUSTOM_LICENCE=1000 CUSTOM_SEAT=1000")...)
	return withClaim(t, s, web, "host9-0:VCPU=4 host9-0:MEMORY_MB=16 net9:IPV4_ADDRESS=1 seats:CUSTOM_LICENCE=1")
}

func choicesInSites() []struct {
	name string
	*Choice
} {
	const machine = "CUSTOM_LICENCE=1 MEMORY_MB=16 VCPU=4 IPV4_ADDRESS="
	return []struct {
		name string
		*Choice
	}{
		{"plain claim", newClaim(other, groupOf("", machine+"1"))},
		{"named id", newClaim(other, groupOf("", machine+"@10.9.0.50"))},
		{"add in place", amendment(web, Amendment{}, groupOf("", "IPV4_ADDRESS=1"))},
		{"add by search", amendment(web, Amendment{}, groupOf("eth1", "IPV4_ADDRESS=1"))},
		{"move", amendment(web, Amendment{Move: &Move{}})},
	}
}

// An addition must not depend on the number of hosts, and a move must cost at most three times a plain claim.
func BenchmarkAmend(b *testing.B) {
	for _, shape := range []string{"roots", "one tree"} {
		for _, hosts := range []int{1000, 10_000} {
			s := sitesOf(b, hosts, shape == "one tree")
			for _, c := range choicesInSites() {
				b.Run(fmt.Sprintf("%s/%d hosts/%s", shape, hosts, c.name), func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						if _, _, err := Choose(s, 2, c.Choice); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
		}
	}
}

// A search that examined the hosts of other sites would exceed the steps.
func TestAmendmentsSkipOtherSites(t *testing.T) {
	for _, oneTree := range []bool{false, true} {
		s := sitesOf(t, 1000, oneTree)
		for _, c := range choicesInSites() {
			c.Request.MaxSteps = 50
			if _, _, err := Choose(s, 2, c.Choice); err != nil {
				t.Errorf("%s, in one tree = %t: got %v, want a claim within %d steps", c.name, oneTree, err, c.Request.MaxSteps)
			}
		}
	}
}
