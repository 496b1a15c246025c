package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// A bystander holds a class that nobody waits for, on a provider that also has other classes. Its UUID is lower than
// those of all other consumers, so that it comes first among the provider's claims.
const (
	bystanderClass = "CUSTOM_PORT"
	manyBystanders = 1100
)

var lastBystander = num(999_999)

// addBystanders adds bystanderClass to a provider, and n claims for it.
func (f *farm) addBystanders(provider tree.Ref, n int, hold func(i int) tree.SetHold) {
	f.t.Helper()
	if !f.state.HasResourceClass(bystanderClass) {
		f.apply(tree.CreateResourceClass{Class: bystanderClass})
	}
	f.apply(tree.PutInventories{Provider: provider, Mode: tree.AddOnly, Inventories: inventory(bystanderClass, int64(n))})
	first := 100_000 + f.state.NumConsumers()
	var ops []tree.Op
	for i := range n {
		h := hold(i)
		h.Consumer = num(first + i)
		claim := tree.ConsumerClaim{Consumer: h.Consumer, Project: "p", Allocations: []tree.AllocationOf{{Provider: provider, Class: bystanderClass, Amount: 1}}}
		ops = append(ops, tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, h)
	}
	for chunk := range slices.Chunk(ops, 2000) {
		f.apply(chunk...)
	}
}

// running returns the consumers that have a hold, except for bystanders.
func (f *farm) running() []tree.UUID {
	return slices.Collect(consumersOf(f.state.Holds(lastBystander)))
}

func endless(int) tree.SetHold { return tree.SetHold{} }

// soon lets the claims end before those of timed, each at another time.
func soon(i int) tree.SetHold { return tree.SetHold{For: time.Minute.Microseconds() + int64(i)} }

func TestClaimKeepsItsTurnInAPoolWithSeveralClasses(t *testing.T) {
	for name, hold := range map[string]func(int) tree.SetHold{"leases": leased, "declared ends": timed} {
		for otherName, otherHold := range map[string]func(int) tree.SetHold{"the same": hold, "no": endless} {
			for _, size := range []int{8, 300} {
				f := newFarm(t, 0, 0)
				f.addPool(poolSpec{id: 1, size: size, single: true, hold: hold})
				f.addBystanders(tree.ByName("pool1"), manyBystanders, otherHold)
				f.join("large", 0, also(address, 4))
				f.join("small", 0, also(address, 1))
				for i := range 4 {
					f.serve()
					f.apply(tree.Release{Consumers: []tree.UUID{holderOf(1, i)}})
				}
				f.serve()
				f.want(fmt.Sprintf("%d holders with %s, others with %s holds", size, name, otherName), fmt.Sprint(f.order), "[large]")
			}
		}
	}
}

// Neither sample may take the place of the other, although each class has more claims than a sample.
func TestClaimForTwoClassesOfAPoolKeepsItsTurn(t *testing.T) {
	f := newFarm(t, 0, 0)
	f.addPool(poolSpec{id: 1, size: 300, single: true, hold: timed})
	f.addBystanders(tree.ByName("pool1"), manyBystanders, soon)
	f.join("large", 0, also(address, 2), also(bystanderClass, 2))
	f.join("address", 0, also(address, 1))
	f.join("port", 0, also(bystanderClass, 1))
	for _, id := range []tree.UUID{holderOf(1, 299), num(101_000), holderOf(1, 298), num(101_001)} {
		f.want("with too little", f.serve(), "")
		f.apply(tree.Release{Consumers: []tree.UUID{id}})
	}
	f.want("with two of each", f.serve(), "large")
}

func TestForecastSeesPastTheEndsOfAnotherClass(t *testing.T) {
	f := newFarm(t, 0, 0)
	f.addPool(poolSpec{id: 1, size: 300, single: true, hold: func(i int) tree.SetHold {
		return tree.SetHold{For: (time.Duration(300-i) * time.Hour).Microseconds()}
	}})
	f.addBystanders(tree.ByName("pool1"), maxSimulatedRounds+1, soon)
	e := f.join("waiting", 0, also(address, 3))
	f.serve()
	if got, want := f.status(e).Start, f.at+3*hour; got != want {
		t.Errorf("got the start %d, want %d", got, want)
	}
}

// besideBystanders are queues whose cost must not depend on the bystanders on the provider "pool7".
var besideBystanders = map[string]func(f *farm){
	"a small pool": func(f *farm) { f.join("", 0, also(address, 2)) },
	"named":        func(f *farm) { f.join("", 0, also(address, 2), below(7)) },
	"GPUs": func(f *farm) {
		f.join("", 2, lasts(9*time.Hour))
		f.join("", 2)
	},
	"at a limit": func(f *farm) {
		f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 1})
		f.join("", 1, lasts(9*time.Hour))
		f.join("", 1)
		f.join("", 1, lasts(time.Minute))
	},
}

// newBystanderFarm has a machine, a full pool with n bystanders, and a queue. It returns a function that changes the
// pool, and then runs a round and a forecast.
func newBystanderFarm(t testing.TB, n int, queue func(*farm)) (step func()) {
	t.Helper()
	f := newFarm(t, 1, 2)
	f.addPool(poolSpec{id: 7, size: 20, single: true, hold: timed})
	f.addBystanders(tree.ByName("pool7"), n, soon)
	queue(f)
	f.serve()
	next := 0
	return func() {
		next++
		f.apply(tree.SetHold{Consumer: num(100_100 + next%100), For: time.Hour.Microseconds()}, tree.ChangeTraits{Provider: tree.ByName("pool7")})
		f.serve()
		f.forecast()
	}
}

func TestWaitingCostsTheSameBesideAnyNumberOfBystanders(t *testing.T) {
	for name, queue := range besideBystanders {
		small, large := bytesOf(newBystanderFarm(t, 400, queue)), bytesOf(newBystanderFarm(t, 4000, queue))
		if large > small*3/2 {
			t.Errorf("%s: got %d bytes beside 4,000 claims for another class, want about the %d beside 400", name, large, small)
		}
	}
}

// BenchmarkBesideBystanders measures a round and a forecast beside the claims for another class.
func BenchmarkBesideBystanders(b *testing.B) {
	for name, queue := range besideBystanders {
		for _, n := range []int{4000, 40_000} {
			b.Run(fmt.Sprintf("%s/bystanders=%d", name, n), func(b *testing.B) {
				step := newBystanderFarm(b, n, queue)
				for b.Loop() {
					step()
				}
			})
		}
	}
}

// BenchmarkForecastInPool measures the forecast for three claims in a full pool.
func BenchmarkForecastInPool(b *testing.B) {
	for name, hold := range map[string]func(int) tree.SetHold{"leased": leased, "timed": timed} {
		for _, size := range []int{4000, 40_000} {
			b.Run(fmt.Sprintf("%s/holders=%d", name, size), func(b *testing.B) {
				f := newFarm(b, 0, 0)
				f.addPool(poolSpec{id: 1, size: size, single: true, hold: hold})
				for range 3 {
					f.join("", 0, also(address, 2), lasts(time.Minute))
				}
				f.serve()
				for b.Loop() {
					f.forecast()
				}
			})
		}
	}
}
