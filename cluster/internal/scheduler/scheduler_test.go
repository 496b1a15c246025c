package scheduler

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestFirstComeFirstServed(t *testing.T) {
	f := newFarm(t, 1, 2)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		f.join(name, 1)
	}
	f.want("at first", f.serve(), "a b")
	f.want("without a change", f.serve(), "")
	f.release("b")
	f.want("after one has ended", f.serve(), "c")
	f.release("a")
	f.release("c")
	f.want("after two have", f.serve(), "d e")
}

// A claim of a whole machine gets one, though smaller ones keep coming that would fit.
func TestLargeIsNotStarved(t *testing.T) {
	f := newFarm(t, 2, 4)
	for i := range 8 {
		f.join(fmt.Sprint("small", i), 1)
	}
	f.serve()
	large := f.join("large", 4)
	for i := range 4 {
		f.join(fmt.Sprint("late", i), 1)
	}
	f.want("while all is taken", f.serve(), "")
	kept := f.status(large)
	if kept.Cause != ForRoom || kept.Ahead != 0 || kept.Machine.IsZero() {
		t.Fatalf("the large one waits for %+v", kept)
	}
	// One ends on the machine that is reserved, then one on the other.
	ended := map[bool]string{}
	for i := range 8 {
		name := fmt.Sprint("small", i)
		for _, c := range f.claims {
			if c.name == name {
				held, _ := f.state.FindConsumer(c.choice.Consumers[0].Consumer)
				ended[held.Allocations()[0].Provider.Root().UUID() == kept.Machine] += " " + name
			}
		}
	}
	there, elsewhere := strings.Fields(ended[true]), strings.Fields(ended[false])
	f.release(there[0])
	f.want("room on the machine that is reserved", f.serve(), "")
	f.release(elsewhere[0])
	f.want("room elsewhere", f.serve(), "late0")
	for _, name := range there[1:] {
		f.release(name)
	}
	f.want("all of the machine", f.serve(), "large")
	f.release(elsewhere[1])
	f.want("then the others", f.serve(), "late1")
}

// A reservation that could never be fulfilled would only keep GPUs idle.
func TestNoReservationBehindPermanentClaims(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.join("stays", 1)
	f.serve()
	for _, c := range f.claims {
		f.permanent[c.choice.Consumers[0].Consumer] = true
	}
	large := f.join("large", 2)
	f.join("small", 1)
	f.want("who is served", f.serve(), "small")
	if w := f.status(large); !w.Machine.IsZero() || w.Cause != ForRoom {
		t.Errorf("the large one waits for %+v", w)
	}
}

func TestInfeasibleClaimsAreRejected(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.join("a", 1)
	f.join("too large for a machine", 3)
	f.join("too large for all", 5)
	f.join("too many", 1, count(5))
	f.join("b", 2)
	f.want("who is served", f.serve(), "a -too large for a machine -too large for all -too many b")
}

// A claim that its limit blocks does not delay other projects.
func TestLimitDelaysNobody(t *testing.T) {
	f := newFarm(t, 1, 3)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 1})
	f.join("a", 1)
	limited := f.join("b", 1)
	f.join("more than the limit", 2)
	f.join("other", 2, project("q"))
	f.want("who is served", f.serve(), "a -more than the limit other")
	last := f.join("last", 1, project("q"))
	f.want("while all is taken", f.serve(), "")
	wait := f.status(limited)
	if wait.Cause != ForLimit || !wait.Machine.IsZero() {
		t.Errorf("the limited claim waits for %+v, want a limit and no machine", wait)
	}
	if wait.Limit == nil || wait.Limit.Limit != 1 {
		t.Errorf("the limited claim waits for the limit %+v, want one of 1", wait.Limit)
	}
	if w := f.status(last); w.Cause != ForRoom || w.Ahead != 0 || w.Machine.IsZero() {
		t.Errorf("the last one waits for %+v", w)
	}
	f.release("a")
	f.want("after a has ended", f.serve(), "b")
}

// Each machine that is asked for by name has an order of its own.
func TestMachinesHaveSeparateOrders(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.join("a", 2, below(1))
	f.serve()
	f.join("b", 2, below(1))
	second := f.join("c", 1, below(1))
	f.join("d", 1, below(2))
	f.want("who is served", f.serve(), "d")
	if w := f.status(second); w.Ahead != 1 {
		t.Errorf("c waits for %+v", w)
	}
	f.release("a")
	f.want("after a has ended", f.serve(), "b")
}

func TestReservationCoversAllMachines(t *testing.T) {
	// With 14 machines the claim needs more than an explanation lists.
	for _, machines := range []int{2, 14} {
		f := newFarm(t, machines+1, 2)
		for i := range 2 * (machines + 1) {
			f.join(fmt.Sprint("old", i), 1)
		}
		f.serve()
		f.join("large", 2, count(machines))
		for i := range 4 * machines {
			f.join(fmt.Sprint("new", i), 1)
		}
		f.serve()
		for i := 0; i < 2*(machines+1) && !slices.Contains(f.order, "large"); i++ {
			f.release(fmt.Sprint("old", i*7%(2*(machines+1))))
			f.serve()
		}
		if overtakers := slices.Index(f.order, "large") - 2*(machines+1); overtakers < 0 || overtakers > 2 {
			t.Errorf("with %d machines, claims were served in the order %v", machines, f.order)
		}
	}
}

// The two models are on separate machines, and then on the same one.
func TestReservationsPerModel(t *testing.T) {
	for _, gpus := range []int{2, 4} {
		f := newFarm(t, 4/gpus, gpus)
		f.apply(tree.CreateTrait{Trait: "CUSTOM_H100"}, tree.CreateTrait{Trait: "CUSTOM_A100"})
		for i := range 4 {
			card := fmt.Sprintf("m%d-gpu%d", 1+i/gpus, i%gpus)
			f.apply(tree.ChangeTraits{Provider: tree.ByName(card), Traits: []string{[]string{"CUSTOM_H100", "CUSTOM_A100"}[i/2]}})
		}
		h100, a100 := trait("CUSTOM_H100"), trait("CUSTOM_A100")
		f.join("h", 1, h100)
		f.join("two h", 2, h100)
		f.join("a", 1, a100)
		f.join("two a", 2, a100)
		f.join("late h", 1, h100)
		f.join("late a", 1, a100)
		f.want("at first", f.serve(), "h a")
		f.release("a")
		f.want("after a has ended", f.serve(), "two a")
		f.release("h")
		f.want("after h has ended", f.serve(), "two h")
	}
}

func TestWaitingForGPUsOfOneModel(t *testing.T) {
	f := newFarm(t, 1, 3)
	for i, model := range []string{"CUSTOM_GPU_MODEL_A100", "CUSTOM_GPU_MODEL_A100", "CUSTOM_GPU_MODEL_T4"} {
		f.apply(tree.CreateTrait{Trait: model}, tree.ChangeTraits{Provider: tree.ByName(fmt.Sprint("m1-gpu", i)), Traits: []string{model}})
	}
	f.join("a100", 1, oneModel("a100"))
	f.join("pair", 2, oneModel(""))
	f.join("late a100", 1, oneModel("a100"))
	f.join("any", 1, oneModel(""))
	f.want("the pair reserves only the A100s", f.serve(), "a100 any")
	f.release("a100")
	f.want("after a100 has ended", f.serve(), "pair")
	f.join("three", 3, oneModel(""))
	f.join("three consumers", 1, oneModel(""), count(3))
	f.join("h100", 1, oneModel("h100"))
	f.want("claims that can never fit", f.serve(), "-three -three consumers -h100")
}

// A claim that waits for GPUs reserves only as many processors as it needs.
func TestReservationLeavesSpareCapacity(t *testing.T) {
	f := newFarm(t, 1, 1)
	f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 8)})
	f.join("first", 1)
	f.join("waits", 1, also("VCPU", 4))
	f.join("few processors", 0, also("VCPU", 4))
	f.join("one too many", 0, also("VCPU", 1))
	f.want("at first", f.serve(), "first few processors")
	f.release("first")
	f.want("after the first has ended", f.serve(), "waits")
}

func TestReservationInSharedPool(t *testing.T) {
	f := newFarm(t, 3, 1)
	f.apply(tree.CreateResourceClass{Class: "CUSTOM_LICENCE"}, tree.CreateProvider{UUID: num(99), Name: "pool"},
		tree.SetInventories{Provider: tree.ByName("pool"), Inventories: inventory("CUSTOM_LICENCE", 2)},
		tree.ChangeTraits{Provider: tree.ByName("pool"), Traits: []string{"MISC_SHARES_VIA_AGGREGATE"}})
	for _, name := range []string{"pool", "m1", "m2", "m3"} {
		f.apply(tree.ChangeAggregates{Provider: tree.ByName(name), Aggregates: []tree.UUID{num(98)}})
	}
	f.join("a", 1, also("CUSTOM_LICENCE", 1), below(1))
	f.join("both licences", 1, also("CUSTOM_LICENCE", 2), below(2))
	f.join("late", 1, also("CUSTOM_LICENCE", 1), below(3))
	f.want("at first", f.serve(), "a")
	f.release("a")
	f.want("after a has ended", f.serve(), "both licences")
}

func TestReservationMovesOffCordonedMachine(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.join("a", 1, below(1))
	f.join("b", 1, below(2))
	large := f.join("large", 2)
	f.serve()
	first := f.status(large).Machine
	f.apply(tree.ChangeTraits{Provider: tree.ByUUID(first), Traits: []string{tree.DisabledTrait}})
	f.serve()
	if second := f.status(large).Machine; second.IsZero() || second == first {
		t.Errorf("the reservation went from %v to %v", first, second)
	}
}

func TestFeasibilityOfWholeClaim(t *testing.T) {
	f := newFarm(t, 3, 4)
	f.apply(tree.RemoveProvider{Provider: tree.ByName("m2-gpu0")}, tree.RemoveProvider{Provider: tree.ByName("m3-gpu0")})
	f.apply(tree.ChangeTraits{Provider: tree.ByName("m3"), Traits: []string{tree.DisabledTrait}})
	f.apply(tree.SetLimit{Project: "limited", Class: gpu, Amount: 8})
	f.join("a", 1, project("limited"))
	f.join("two of four", 4, count(2))
	f.join("two of four under a limit", 4, count(2), project("limited"))
	f.join("three of three", 3, count(3)) // fits once m3 is back
	f.join("b", 1)
	f.want("who is served", f.serve(), "a -two of four -two of four under a limit b")
}

func TestOrderWithinLimit(t *testing.T) {
	f := newFarm(t, 1, 8)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 2})
	f.join("a", 1)
	f.join("b", 1)
	large := f.join("large", 2)
	f.join("late", 1)
	f.want("at first", f.serve(), "a b")
	f.release("a")
	f.join("other project", 6, project("q"))
	f.want("after a has ended", f.serve(), "other project")
	if w := f.status(large); w.Cause != ForLimit || !w.Machine.IsZero() {
		t.Errorf("the large claim waits for %+v", w)
	}
	f.release("b")
	f.want("after b has ended", f.serve(), "large")
}

// A user at their limit waits in their own order, and delays nobody else in the project.
func TestUserLimits(t *testing.T) {
	f := newFarm(t, 1, 8)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 4}, tree.SetUserLimit{User: tree.EveryUser, Class: gpu, Amount: 2})
	f.apply(tree.SetUserLimit{User: "bob", Class: tree.DurationClass, Amount: 60})
	f.join("a", 1, by("ann"))
	large := f.join("large", 2, by("ann"))
	f.join("late", 1, by("ann"))
	f.join("too large", 3, by("ann"))
	f.join("too long", 2, by("bob"), func(c *testClaim) { c.choice.Lease, c.choice.For = 0, 61_000_000 })
	f.join("b", 2, by("bob"))
	f.want("at first", f.serve(), "a -too large -too long b")
	if w := f.status(large); w.Cause != ForLimit || w.Limit.User != "ann" {
		t.Errorf("the large claim waits for %+v", w)
	}
	f.release("a")
	f.want("after a has ended", f.serve(), "large")
}

// Later claims of a project do not use up the limit while an earlier one waits for room.
func TestLimitIsKeptWhileWaitingForRoom(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 3})
	f.join("other", 1, below(1), project("q"))
	f.join("large", 2, below(1))
	f.join("within", 1, below(2))
	f.join("beyond", 1, below(2))
	f.want("at first", f.serve(), "other within")
	f.release("other")
	f.want("after the other has ended", f.serve(), "large")
}

func TestQueueLimits(t *testing.T) {
	f := newFarm(t, 1, 1)
	fill := func(name string, consumers int) (n int) {
		c := NewClaim(&f.newClaim("", 1, project(name), count(consumers)).choice)
		for ; ; n++ {
			f.arrivals++
			if _, err := f.scheduler.Add(Arrival{Since: tree.Time(f.arrivals)}, c); errors.Is(err, ErrFull) {
				return n
			}
		}
	}
	if n := fill("large claims", 1000); n == 0 || n > MaxBytesPerProject/(1000*consumerBytes) {
		t.Errorf("one project queued %d large claims", n)
	}
	for _, name := range []string{"a", "b"} {
		if n := fill(name, 1); n != MaxPerProject {
			t.Errorf("project %s queued %d claims", name, n)
		}
	}
	if fill("c", 1); f.scheduler.Len() != MaxTotal {
		t.Errorf("the queue is full with %d claims", f.scheduler.Len())
	}
}

// The work of a round does not grow with the number of claims that want the same.
func TestRoundSkipsBlockedGroups(t *testing.T) {
	f := newFarm(t, 1, 1)
	for i := range 4000 {
		f.join(fmt.Sprint(i), 1, project(fmt.Sprint(i%10)))
	}
	if f.want("who is served", f.serve(), "0"); f.searches != 2 {
		t.Errorf("the round made %d searches", f.searches)
	}
}

func TestLongSearchIsServed(t *testing.T) {
	f := newFarm(t, 1, 1)
	f.join("hard", 1, func(c *testClaim) { c.hard = true })
	f.want("who is served", f.serve(), "hard")
}

// The second claim can reserve nothing while the first has reserved the only machine. It must do
// so in the round that serves the first.
func TestReservationPassesToNextKind(t *testing.T) {
	f := newFarm(t, 1, 4)
	f.join("old", 3)
	f.join("two", 2)
	f.join("four", 4)
	f.join("late", 1)
	f.want("at first", f.serve(), "old")
	f.release("old")
	f.want("after the old one has ended", f.serve(), "two")
	f.release("two")
	f.want("after two has ended", f.serve(), "four")
}

func TestFirstWaitingClaimReservesAtUncordon(t *testing.T) {
	inBothOrders(t, 1, 2, func(_ *testing.T, f *farm) {
		f.join("running", 1, below(1))
		f.want("who is served", f.serve(), "running")
		f.apply(tree.CordonProvider{Provider: tree.ByName("m1")})
		f.join("large", 2, below(1))
		f.join("small", 1, below(1))
		f.want("during the cordon", f.serve(), "")
		f.apply(tree.UncordonProvider{Provider: tree.ByName("m1")})
		f.want("after the cordon", f.serve(), "")
		f.release("running")
		f.want("after the release", f.serve(), "large")
	})
}

func TestFirstWaitingClaimKeepsItsLimitAtUncordon(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.apply(tree.SetUserLimit{User: "ann", Class: gpu, Amount: 2}, tree.CordonProvider{Provider: tree.ByName("m1")})
	f.join("running", 1, below(2), by("ann"))
	f.join("large", 2, below(1), by("ann"))
	f.join("small", 1, below(1), by("ann"))
	f.want("during the cordon", f.serve(), "running")
	f.apply(tree.UncordonProvider{Provider: tree.ByName("m1")})
	f.want("after the cordon", f.serve(), "")
	f.release("running")
	f.want("after the release", f.serve(), "large")
}

// A name that an earlier claim of the round has chosen is not taken until that claim has been made.
func TestNameConflictRejectsOnlyOnTheRealState(t *testing.T) {
	f := newFarm(t, 1, 4)
	named := func(c *testClaim) { c.choice.Names = []string{"train"} }
	f.join("first", 1, named)
	f.join("second", 1, named)
	f.want("in the same round", f.serve(), "first")
	f.want("in the next round", f.serve(), "-second")
	f.join("other", 1)
	f.join("third", 1, named)
	f.want("after another claim", f.serve(), "other -third")
}

func TestReplacedClaimKeepsItsPlace(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.join("running", 2)
	e := f.join("small", 1)
	f.join("late", 2)
	f.want("at first", f.serve(), "running")
	f.claims[e] = f.newClaim("larger", 2)
	if err := f.scheduler.Replace(e, NewClaim(&f.claims[e].choice)); err != nil {
		t.Fatal(err)
	}
	f.release("running")
	f.want("after the first job", f.serve(), "larger")
	if got := f.scheduler.Len(); got != 1 {
		t.Errorf("got %d entries, want 1", got)
	}
}

func TestMovedClaimIsServedOnceAtItsNewPlace(t *testing.T) {
	f := newFarm(t, 1, 4)
	a, _, c := f.join("a", 1), f.join("b", 1), f.join("c", 1)
	f.scheduler.Move(a, Arrival{Since: 10})
	f.scheduler.Move(c, Arrival{})
	f.want("who is served", f.serve(), "c b a")
}
