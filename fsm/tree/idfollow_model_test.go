package tree

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/testing/testseed"
)

// siteModel is a slow and simple account of twoRacks with the addresses 10.0.0.0 to 10.0.0.23, in which each released
// address rests. The pool net serves all hosts, and low those in rack0.
type siteModel struct {
	poolOf   [24]string // or "" for an address that no pool lists
	rackOf   map[string]string
	cordoned map[string]bool
	claims   map[int]siteClaim
	resting  map[int]bool
}

type siteClaim struct {
	host      string
	addresses []int
}

var sitePools = []string{"site", "rack0", "rack1", "net", "low"}

func address(n int) string { return fmt.Sprint("10.0.0.", n) }

func (m *siteModel) canUse(host, pool string) bool {
	rack := m.rackOf[host]
	return pool == "site" || pool == "net" || pool == rack || (pool == "low" && rack == "rack0")
}

func (m *siteModel) isWithheld(pool string) bool {
	return m.cordoned[pool] || (m.cordoned["site"] && strings.HasPrefix(pool, "rack"))
}

// isSound reports whether each address that is in use or rests has a pool, which its host can use.
func (m *siteModel) isSound() bool {
	for _, c := range m.claims {
		if slices.ContainsFunc(c.addresses, func(n int) bool { return !m.canUse(c.host, m.poolOf[n]) }) {
			return false
		}
	}
	return !slices.ContainsFunc(slices.Collect(maps.Keys(m.resting)), func(n int) bool { return m.poolOf[n] == "" })
}

func (m *siteModel) isFree(n int) bool {
	for _, c := range m.claims {
		if slices.Contains(c.addresses, n) {
			return false
		}
	}
	return !m.resting[n]
}

// recut gives a stretch of addresses to a pool or to none, and returns the operations for that in a random order. escapes
// reports whether an address leaves a cordon.
func (m *siteModel) recut(random *rand.Rand) (ops []Op, escapes bool) {
	first, to := random.IntN(len(m.poolOf)), sitePools[random.IntN(len(sitePools))]
	last := min(first+random.IntN(8), len(m.poolOf)-1)
	if random.IntN(8) == 0 {
		to, last = "", first
	}
	listed := map[string][]string{}
	for n, from := range m.poolOf {
		if first <= n && n <= last {
			escapes = escapes || (to != "" && m.isWithheld(from) && !m.isWithheld(to))
			m.poolOf[n] = to
		}
		listed[m.poolOf[n]] = append(listed[m.poolOf[n]], address(n))
	}
	for _, i := range random.Perm(len(sitePools)) {
		if pool := sitePools[i]; listed[pool] == nil {
			ops = append(ops, withIDs(pool, ""))
		} else {
			ops = append(ops, withAfterUse(pool, strings.Join(listed[pool], ","), "1h"))
		}
	}
	return ops, escapes
}

// claim gives a new consumer a host, and some free addresses that it can use.
func (m *siteModel) claim(random *rand.Rand, consumer int, host string) Op {
	c, byPool := siteClaim{host: host}, map[string][]string{}
	for _, n := range random.Perm(len(m.poolOf))[:5] {
		if m.isFree(n) && m.canUse(host, m.poolOf[n]) {
			c.addresses = append(c.addresses, n)
			byPool[m.poolOf[n]] = append(byPool[m.poolOf[n]], address(n))
		}
	}
	m.claims[consumer] = c
	allocations := []AllocationOf{alloc(host, "VCPU", 1)}
	for _, pool := range slices.Sorted(maps.Keys(byPool)) {
		allocations = append(allocations, under(on(pool, int64(len(byPool[pool])), byPool[pool]...), fmt.Sprint("group=nic", consumer)))
	}
	return claimOp(consumer, allocations...)
}

// step changes the model at random. It returns the name and the operations of the change, and whether it is allowed.
func (m *siteModel) step(random *rand.Rand, s *State) (name string, ops []Op, allowed bool) {
	consumer, host := 1+random.IntN(4), fmt.Sprint("host", random.IntN(2))
	pool, rack := sitePools[random.IntN(len(sitePools))], fmt.Sprint("rack", random.IntN(2))
	c, exists := m.claims[consumer]
	switch kind := random.IntN(12); {
	case kind < 4:
		ops, escapes := m.recut(random)
		if kind == 0 { // a rack gets a host together with its addresses
			m.rackOf[host], ops = rack, append(ops, moveBelow(host, rack))
		}
		return "recut", ops, m.isSound() && !escapes
	case kind == 4:
		m.rackOf[host] = rack
		return "move", []Op{moveBelow(host, rack)}, m.isSound()
	case kind == 5 && (m.cordoned[pool] || random.IntN(2) == 0):
		delete(m.cordoned, pool)
		return "uncordon", []Op{UncordonProvider{ByName(pool)}}, true
	case kind == 5:
		m.cordoned[pool] = true
		return "cordon", []Op{CordonProvider{Provider: ByName(pool)}}, true
	case kind < 8 && len(m.resting) > 0:
		var end ReleaseClean
		for left := range s.Consumers(UUID{}) {
			if left.IsLeftover() {
				end.Consumers = append(end.Consumers, left.UUID())
			}
		}
		clear(m.resting)
		return "end of rests", []Op{end}, true
	case exists:
		for _, n := range c.addresses {
			m.resting[n] = true
		}
		delete(m.claims, consumer)
		return "release", []Op{Release{[]UUID{testUUID(consumer)}}}, true
	}
	return "claim", []Op{m.claim(random, consumer, host)}, true
}

// compare checks who has each address, in which pool, and under which conditions.
func (m *siteModel) compare(t *testing.T, s *State) {
	t.Helper()
	var got, want []string
	for c := range s.Consumers(UUID{}) {
		holder := fmt.Sprint(c.UUID()[15])
		if _, ends := c.Hold(); c.IsLeftover() && ends && len(c.Allocations()) == 1 {
			holder = "rests"
		}
		for j, a := range c.Allocations() {
			for _, id := range c.IDs(j).Strings() {
				got = append(got, fmt.Sprintf("%s of %s: %s %s;", id, a.Provider.Name(), holder, c.Conditions(j)))
			}
		}
	}
	for consumer, c := range m.claims {
		for _, n := range c.addresses {
			want = append(want, fmt.Sprintf("%s of %s: %d group=nic%[3]d;", address(n), m.poolOf[n], consumer))
		}
	}
	for n := range m.resting {
		want = append(want, fmt.Sprintf("%s of %s: rests ;", address(n), m.poolOf[n]))
	}
	equal(t, "the addresses", slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
}

// Whatever happens to ranges, hosts and cordons, each claim keeps its addresses and can use their pools. Nothing else is refused.
func TestFollowingIDsMatchModel(t *testing.T) {
	random, steps := rand.New(rand.NewPCG(testseed.Get(t), 0)), map[string]int{}
	firstRack := []UUID{testUUID(901)}
	s := mustApply(t, twoRacks(t), ChangeAggregates{Mode: Set, Provider: ByName("rack0"), Aggregates: firstRack},
		ChangeAggregates{Mode: Set, Provider: ByName("low"), Aggregates: firstRack})
	m := siteModel{rackOf: map[string]string{"host0": "rack0", "host1": "rack1"}, cordoned: map[string]bool{}, claims: map[int]siteClaim{}, resting: map[int]bool{}}
	for round := 0; round < 2000 && !t.Failed(); round++ {
		changed := siteModel{m.poolOf, maps.Clone(m.rackOf), maps.Clone(m.cordoned), maps.Clone(m.claims), maps.Clone(m.resting)}
		name, ops, allowed := changed.step(random, s)
		next, _, err := s.Apply(now, Txn{Ops: ops}, nil)
		if (err == nil) != allowed {
			t.Fatalf("round %d, %s from %v to %v: got %s, want allowed = %t", round, name, m, changed, describe(err), allowed)
		}
		if !allowed {
			steps["refused "+name]++
			continue
		}
		steps[name]++
		s, m = next, changed
		if round%10 == 0 {
			if err := s.Check(); err != nil {
				t.Fatalf("round %d, %s: %v", round, name, err)
			}
		}
		m.compare(t, s)
	}
	for _, name := range []string{"recut", "refused recut", "move", "refused move", "cordon", "claim", "release", "end of rests"} {
		if steps[name] < 3 {
			t.Errorf("got %d steps of the kind %q, want at least 3", steps[name], name)
		}
	}
}

// Between the operations of a split, claims lack their ids. Whatever the other operations do to them and to their providers,
// the transaction is rejected or leaves a consistent state.
func TestAnyOperationsBesideASplit(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	s := mustApply(t, twoRacks(t), withAfterUse("net", "100-199", "5m"), withIDs("rack0", "10.0.0.0/24"),
		claimOp(1, alloc("host0", "VCPU", 1), on("net", 2, "100", "150")), claimOp(2, on("net", 1, "151")), lease(2, 30),
		claimOp(3, on("net", 2, "102", "152")), claimOp(4, alloc("host1", "VCPU", 1), on("net", 1, "153")), lease(4, 30),
		claimOp(5, on("net", 1, "154"), on("rack0", 1)))
	s = mustApply(t, s, Release{[]UUID{testUUID(3)}}, EndHolds{[]EndedHold{{testUUID(4), s.Revision()}}})
	others := []Op{
		withIDs("rack0", ""), withIDs("site", "10.0.0.0/24"), withAfterUse("net", "100-199", "5m"), withAfterUse("low", "100-149", "clean"),
		setInventories("host0"), moveBelow("host0", "rack1"), moveBelow("net", "rack0"), create(530, "again", ""), Resume{testUUID(4)},
		CordonProvider{Provider: ByName("net")}, claimOp(3, on("net", 1, "102")), claimOp(6, on("net", 1)), claimOp(6, on("high", 1)),
	}
	for _, name := range []string{"net", "high", "host0", "host1", "rack0"} {
		others = append(others, RemoveProvider{Provider: ByName(name), Subtree: true})
	}
	for c := range s.Consumers(UUID{}) {
		one := []UUID{c.UUID()}
		moved := []ConsumerClaim{{Consumer: c.UUID(), Project: "project", User: "user", Allocations: []AllocationOf{on("high", 1)}}}
		others = append(others, Release{one}, ReleaseClean{one}, SetHold{Consumer: c.UUID(), Lease: 60}, Claim{moved}, Reshape{Consumers: moved})
	}
	accepted := 0
	for range 3000 {
		ops := []Op{withAfterUse("net", "100-149", "5m"), withAfterUse("high", "150-199", "5m")}
		for range 1 + random.IntN(3) {
			ops = slices.Insert(ops, random.IntN(len(ops)+1), others[random.IntN(len(others))])
		}
		next, _, err := s.Apply(now, Txn{Ops: ops}, nil)
		if err != nil {
			continue
		}
		accepted++
		if err := next.Check(); err != nil {
			t.Fatalf("after %+v: %v", ops, err)
		}
	}
	if accepted < 100 {
		t.Errorf("got %d accepted transactions, want at least 100", accepted)
	}
}
