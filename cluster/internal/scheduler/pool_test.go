package scheduler

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

const address = "IPV4_ADDRESS"

// A poolSpec describes the provider with the number id, and its addresses.
type poolSpec struct {
	id, size int
	parent   string
	// single puts all addresses into the provider's own inventory, instead of a child for each.
	single bool
	// hold returns the hold of the claim on an address, without its consumer. It is nil for a free pool.
	hold func(i int) tree.SetHold
}

func leased(int) tree.SetHold { return tree.SetHold{Lease: 30} }

// timed lets the claims end in an order that differs from those of their providers and their consumers.
func timed(i int) tree.SetHold {
	return tree.SetHold{For: (time.Hour + time.Duration((i+1)*7919%10007)*time.Second).Microseconds()}
}

func mostlyEndless(i int) tree.SetHold {
	if i%50 != 49 {
		return tree.SetHold{}
	}
	return timed(i)
}

// holderOf returns the consumer that has an address of a pool at first.
func holderOf(pool, i int) tree.UUID { return num(2_000_000 + 10_000*pool + i) }

func (f *farm) addPool(p poolSpec) {
	f.t.Helper()
	name := fmt.Sprint("pool", p.id)
	f.apply(tree.CreateProvider{UUID: num(p.id), Name: name, Parent: tree.ByName(p.parent)})
	if p.single {
		f.apply(tree.SetInventories{Provider: tree.ByName(name), Inventories: inventory(address, int64(p.size))})
	}
	for i := range p.size {
		on := name
		if !p.single {
			on = fmt.Sprint(name, "-", i)
			f.apply(tree.CreateProvider{UUID: holderOf(p.id, i), Name: on, Parent: tree.ByName(name)}, tree.SetInventories{Provider: tree.ByName(on), Inventories: inventory(address, 1)})
		}
		if p.hold != nil {
			claim, hold := claimOf(0, address, on), p.hold(i)
			claim.Consumers[0].Consumer, hold.Consumer = holderOf(p.id, i), holderOf(p.id, i)
			f.apply(claim, hold)
		}
	}
}

// newPoolHistory has two pools that are too large to be read whole, and two small ones. All are full. One large and one
// small pool have their addresses in one inventory, beside over a thousand claims for another class.
func newPoolHistory(t *testing.T, seed uint64, uncached bool) *history {
	t.Helper()
	h := &history{farm: newFarm(t, 0, 0), random: rand.New(rand.NewPCG(seed, 1))} //nolint:gosec // a test's
	h.fair, h.scheduler.uncached = seed%2 == 0, uncached
	parent := ""
	if h.random.IntN(3) == 0 {
		parent = "site"
		h.apply(tree.CreateProvider{UUID: num(9), Name: parent})
	}
	for i, size := range []int{100, 80, 3, 2} {
		hold := []func(int) tree.SetHold{leased, timed, timed, mostlyEndless}[h.random.IntN(4)]
		isMixed := i%2 == int(seed%2) //nolint:gosec // 0 or 1
		h.addPool(poolSpec{id: 1 + i, size: size, parent: parent, single: h.random.IntN(3) == 0 || isMixed, hold: hold})
		if isMixed {
			h.addBystanders(tree.ByUUID(num(1+i)), manyBystanders, []func(int) tree.SetHold{leased, timed, endless}[h.random.IntN(3)])
		}
		h.pass(10 * time.Minute)
	}
	for i := range 6 {
		shape := [][]option{{also(address, 1)}, {also(address, 2)}, {also(address, 1), count(3)}}[i%3]
		if pool := h.random.IntN(5); pool > 0 {
			shape = append(shape, below(pool))
		}
		h.shapes = append(h.shapes, shape)
	}
	return h
}

// stepInPools applies one random event. It returns the rejection of an extension, if it tries one.
func (h *history) stepInPools() (rejected *tree.Error) {
	running := h.running()
	switch n := h.random.IntN(20); {
	case n < 5:
		h.arrive(lasts(h.randomDuration()))
	case n < 7:
		h.arrive()
	case n < 14 && len(running) > 0:
		h.changeRunning()
	case n < 15:
		h.apply(tree.SetLimit{Project: fmt.Sprint("p", h.random.IntN(2)), Class: address, Amount: 3 + h.random.Int64N(12)})
	case n < 18 && h.last != nil:
		for _, id := range running {
			if hold, _ := h.last.real.HoldOf(id); hold.Backfill && rejected == nil {
				rejected, _ = h.last.Admit(tree.Txn{Ops: []tree.Op{tree.SetHold{Consumer: id, For: (5 * time.Hour).Microseconds()}}}, false)
			}
		}
	default:
		h.pass(h.randomDuration() / 10)
	}
	return rejected
}

// outcome runs a round, and describes what clients can see of it.
func (h *history) outcome() []string {
	all := []string{"served " + h.serve()}
	for i, e := range h.entries {
		why := h.scheduler.Explain(e)
		all = append(all, fmt.Sprintf("claim %d waits for %s, reserved %t, machine %v", i, why.Cause, why.Reserved, why.Machine))
	}
	var idle []string
	h.scheduler.Idle(func(owner *Entry, a Amount) {
		idle = append(idle, fmt.Sprintf("claim %s keeps %v", h.claims[owner].name, a))
	})
	slices.Sort(idle)
	return append(all, fmt.Sprint(idle))
}

// The seeds are fixed: where several plans are equally good, a sample may lead to another than the whole pool does.
func TestSamplesAndParkingChangeNoDecision(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		sampled, whole := newPoolHistory(t, seed, false), newPoolHistory(t, seed, true)
		for step := range 50 {
			got, want := []string{fmt.Sprint(sampled.stepInPools())}, []string{fmt.Sprint(whole.stepInPools())}
			got, want = append(got, sampled.outcome()...), append(want, whole.outcome()...)
			for i := range got {
				if got[i] != want[i] {
					t.Fatalf("seed %d, step %d: got %q, want %q as with whole pools", seed, step, got[i], want[i])
				}
			}
		}
	}
}

// bytesOf calls f once to fill caches, and returns how much six more calls allocate. Its test must not be parallel.
func bytesOf(f func()) uint64 {
	f()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 6 {
		f()
	}
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestWaitingCostsTheSameInAPoolOfAnySize(t *testing.T) {
	one, two := []option{also(address, 1), below(1)}, []option{also(address, 2), below(1)}
	for name, c := range map[string]struct {
		pool    poolSpec
		waiters [][]option
		limited bool
	}{
		"one id":                {pool: poolSpec{hold: leased}, waiters: [][]option{one}},
		"two ids":               {pool: poolSpec{hold: leased}, waiters: [][]option{two, one}},
		"two consumers":         {pool: poolSpec{hold: timed}, waiters: [][]option{{also(address, 1), count(2)}}},
		"timed claims behind":   {pool: poolSpec{hold: timed}, waiters: [][]option{two, append(one[:2:2], lasts(90*time.Minute))}},
		"one inventory":         {pool: poolSpec{hold: timed, single: true}, waiters: [][]option{two, one}},
		"beside a machine":      {pool: poolSpec{hold: leased, parent: "site"}, waiters: [][]option{{also(address, 2)}, one}},
		"under a limit":         {pool: poolSpec{hold: leased}, waiters: [][]option{one}, limited: true},
		"two ids under a limit": {pool: poolSpec{hold: timed}, waiters: [][]option{two, one}, limited: true},
	} {
		t.Run(name, func(t *testing.T) {
			cost := func(size int) uint64 {
				f := newFarm(t, 0, 0)
				if c.pool.parent != "" {
					f.apply(tree.CreateProvider{UUID: num(9), Name: "site"}, tree.CreateProvider{UUID: num(8), Name: "host", Parent: tree.ByName("site")},
						tree.ChangeTraits{Provider: tree.ByName("host"), Traits: []string{"COMPUTE_NODE"}})
				}
				c.pool.id, c.pool.size = 1, size
				f.addPool(c.pool)
				if c.limited {
					f.apply(tree.SetLimit{Project: "p", Class: address, Amount: int64(size)})
				}
				for _, options := range c.waiters {
					for range 10 {
						f.join("", 0, options...)
					}
				}
				released := 0
				handOver := func() {
					released++
					f.apply(tree.Release{Consumers: []tree.UUID{holderOf(1, size-released)}})
					f.serve()
					f.serve()
				}
				n := bytesOf(handOver)
				if len(f.order) < 3 {
					t.Fatalf("got %d served claims after %d releases, want at least 3", len(f.order), released)
				}
				return n
			}
			if small, large := cost(200), cost(2000); large > small*3/2 {
				t.Errorf("got %d bytes for hand-overs among 2,000 ids, want about the %d among 200", large, small)
			}
		})
	}
}

func TestSharedIDsOfAnotherClassCostAWaitingClaimNothing(t *testing.T) {
	for name, options := range map[string][]option{"a seat": {also(licence, 1)}, "a seat and a GPU": {also(licence, 1), also(gpu, 1)}} {
		cost := func(ids int) uint64 {
			f := newFarm(t, 1, 4)
			f.apply(tree.CreateResourceClass{Class: licence}, tree.ChangeAggregates{Provider: tree.ByName("m1"), Aggregates: []tree.UUID{num(98)}})
			share := func(id int, has []tree.InventoryOf) {
				ref := tree.ByUUID(num(id))
				f.apply(tree.CreateProvider{UUID: num(id), Name: fmt.Sprint("shared", id)}, tree.SetInventories{Provider: ref, Inventories: has},
					tree.ChangeTraits{Provider: ref, Traits: []string{machinemark.Sharing}}, tree.ChangeAggregates{Provider: ref, Aggregates: []tree.UUID{num(98)}})
			}
			share(99, inventory(licence, 2))
			for i := range ids {
				share(100+i, inventory(address, 1))
			}
			for i := range 12 {
				f.join(fmt.Sprint(i), 0, options...)
			}
			f.want(name, f.serve(), "0 1")
			oldest := 0
			return bytesOf(func() {
				f.release(fmt.Sprint(oldest))
				f.want(name, f.serve(), fmt.Sprint(oldest+2))
				oldest++
			})
		}
		if small, large := cost(100), cost(1000); large > small*3/2 {
			t.Errorf("%s: got %d bytes for hand-overs beside 1,000 ids, want about the %d beside 100", name, large, small)
		}
	}
}

func TestHandOverEvaluatesOnlyItsOwnPool(t *testing.T) {
	for _, parent := range []string{"", "site"} {
		for _, amount := range []int64{1, 2} {
			f := newFarm(t, 0, 0)
			f.apply(tree.CreateProvider{UUID: num(999), Name: "site"}, tree.SetLimit{Project: "p", Class: address, Amount: 1000})
			var last *Entry
			for id := 1; id <= 20; id++ {
				f.addPool(poolSpec{id: id, size: 2, parent: parent, hold: leased})
				last = f.join(fmt.Sprint("waiter", id), 0, also(address, amount), below(id))
			}
			f.serve()
			f.apply(tree.Release{Consumers: []tree.UUID{holderOf(3, 0), holderOf(3, 1)}})
			pacer := &countingPacer{}
			f.searches, f.pacer = 0, pacer
			f.want("after a release", f.serve(), "waiter3")
			if f.searches != 1 || pacer.count != 0 {
				t.Errorf("%d ids below %q: got %d searches and %d plans, want 1 and 0", amount, parent, f.searches, pacer.count)
			}
			if f.scheduler.Explain(last).Machine.IsZero() {
				t.Errorf("%d ids below %q: got no machine for a parked claim, want its pool", amount, parent)
			}
		}
	}
}

func TestPlanDoesNotReadTheOtherPoolsOfItsTree(t *testing.T) {
	cost := func(pools int) uint64 {
		f := newFarm(t, 0, 0)
		f.apply(tree.CreateProvider{UUID: num(999), Name: "site"})
		for id := 1; id <= pools; id++ {
			f.addPool(poolSpec{id: id, size: 4, parent: "site", hold: leased})
		}
		return bytesOf(func() {
			e := f.join("waiting", 0, also(address, 2), below(1))
			f.want("in a full pool", f.serve(), "")
			f.scheduler.Remove(e)
		})
	}
	if small, large := cost(20), cost(200); large > small*3/2 {
		t.Errorf("got %d bytes for plans among 200 pools, want about the %d among 20", large, small)
	}
}

// The sample has neither the id that becomes free, nor the claim that ends first.
func TestLargePoolIsReservedWhole(t *testing.T) {
	f := newFarm(t, 0, 0)
	f.addPool(poolSpec{id: 1, size: 300, hold: timed})
	f.apply(tree.SetHold{Consumer: holderOf(1, 250), For: (10 * time.Minute).Microseconds()})
	f.join("large", 0, also(address, 2))
	f.join("too long", 0, also(address, 1), lasts(20*time.Minute))
	f.join("short", 0, also(address, 1), lasts(5*time.Minute))
	f.want("in a full pool", f.serve(), "")
	f.pacer = refusingPacer{}
	f.apply(tree.Release{Consumers: []tree.UUID{holderOf(1, 200)}})
	f.want("with one free id, and an old plan", f.serve(), "short")
}

type refusingPacer struct{}

func (refusingPacer) Run(Work, func()) bool { return false }

func TestParkedClaimStopsAnExtension(t *testing.T) {
	f := newFarm(t, 0, 0)
	f.addPool(poolSpec{id: 1, size: 2, hold: timed})
	f.apply(tree.Release{Consumers: []tree.UUID{holderOf(1, 0)}})
	f.join("large", 0, also(address, 2), below(1))
	f.join("short", 0, also(address, 1), below(1), lasts(time.Minute))
	f.want("with one free id", f.serve(), "short")
	f.serve()
	f.serve()
	if len(f.scheduler.parked) != 1 {
		t.Fatalf("got %d parked groups, want 1", len(f.scheduler.parked))
	}
	f.wantAdmit("a short extension", 0, tree.SetHold{Consumer: f.consumer("short"), For: time.Hour.Microseconds()})
	f.wantAdmit("a long extension", tree.CodeCapacityExceeded, tree.SetHold{Consumer: f.consumer("short"), For: (9 * time.Hour).Microseconds()})
}

func TestParkedClaimFindsANewPool(t *testing.T) {
	f := newFarm(t, 0, 0)
	f.addPool(poolSpec{id: 1, size: 2, hold: leased})
	f.join("waiting", 0, also(address, 1))
	f.want("in a full pool", f.serve(), "")
	f.addPool(poolSpec{id: 2, size: 1})
	f.want("with another pool", f.serve(), "waiting")
}

// None of these changes frees anything in the pool, or adds a provider.
func TestParkedClaimFindsWhatComesIntoReach(t *testing.T) {
	pool1, pool2, aggregate := tree.ByUUID(num(1)), tree.ByUUID(num(2)), []tree.UUID{num(98)}
	for name, c := range map[string]struct {
		below int
		ops   []tree.Op
		want  string
	}{
		"another pool is shared": {1, []tree.Op{
			tree.ChangeTraits{Provider: pool2, Traits: []string{machinemark.Sharing}},
			tree.ChangeAggregates{Provider: pool1, Aggregates: aggregate}, tree.ChangeAggregates{Provider: pool2, Aggregates: aggregate},
		}, "waiting"},
		"the pool moves below another": {1, []tree.Op{tree.MoveProvider{Provider: pool1, Parent: pool2}}, "waiting"},
		"another pool moves below it":  {1, []tree.Op{tree.MoveProvider{Provider: pool2, Parent: pool1}}, "waiting"},
		"another pool gets a trait":    {1, []tree.Op{tree.ChangeTraits{Provider: pool2, Traits: []string{"HW_CPU_X86_AVX"}}}, ""},
		"an id leaves the only tree": {0, []tree.Op{
			tree.MoveProvider{Provider: tree.ByUUID(holderOf(1, 0))}, tree.Release{Consumers: []tree.UUID{holderOf(1, 0)}},
		}, "waiting"},
	} {
		f := newFarm(t, 0, 0)
		f.addPool(poolSpec{id: 1, size: 2, hold: leased})
		options := []option{also(address, 1)}
		if c.below != 0 {
			f.addPool(poolSpec{id: 2, size: 1, single: true})
			options = append(options, below(c.below))
		}
		f.join("waiting", 0, options...)
		f.want(name+", before", f.serve(), "")
		f.apply(c.ops...)
		f.want(name, f.serve(), c.want)
	}
}

// A transaction must not pass an id from its holder to a new consumer while a claim waits for that id.
func TestHandOverByNameDoesNotPassAWaitingClaim(t *testing.T) {
	for _, c := range []struct {
		size   int
		parked bool
	}{{2, false}, {2, true}, {300, false}, {300, true}} {
		f := newFarm(t, 0, 0)
		f.addPool(poolSpec{id: 1, size: c.size, hold: leased})
		f.addPool(poolSpec{id: 2, size: c.size, hold: leased})
		f.join("waiting", 0, also(address, 1), below(1))
		f.serve()
		if c.parked {
			f.serve()
		}
		for pool, want := range map[int]tree.Code{1: tree.CodeForbidden, 2: 0} {
			id := fmt.Sprint("pool", pool, "-", c.size-1)
			f.wantAdmit(fmt.Sprintf("%s, %+v", id, c), want, tree.Release{Consumers: []tree.UUID{holderOf(pool, c.size-1)}}, claimOf(7, address, id))
		}
	}
}

// The last id of the sample stands for the omitted ones, even if the claim avoids it.
func TestLargePoolIsReservedBesideAnAvoidedID(t *testing.T) {
	for avoided := 15; avoided < 25; avoided++ {
		f := newFarm(t, 0, 0)
		f.addPool(poolSpec{id: 1, size: 100, hold: leased})
		f.join("large", 0, also(address, 2), func(c *testClaim) { c.choice.Request.Avoid = []tree.UUID{holderOf(1, avoided)} })
		f.join("small", 0, also(address, 1))
		f.serve()
		f.pacer = refusingPacer{}
		f.apply(tree.Release{Consumers: []tree.UUID{holderOf(1, 90)}})
		f.want(fmt.Sprint("with an old plan that avoids id ", avoided), f.serve(), "")
	}
}
