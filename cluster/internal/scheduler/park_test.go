package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

// newPools returns a farm with the providers 1 to n, which stand alone and have one unit of a class each. Each has a
// holder and a standby, which are called "holder1", "standby1" and so on.
func newPools(t *testing.T, class string, n int) (f *farm, standbys []*Entry) {
	t.Helper()
	f = newFarm(t, 0, 0)
	f.apply(tree.CreateResourceClass{Class: class})
	for i := 1; i <= n; i++ {
		f.apply(tree.CreateProvider{UUID: num(i), Name: fmt.Sprint("pool", i)}, tree.SetInventories{Provider: tree.ByUUID(num(i)), Inventories: inventory(class, 1)})
		f.join(fmt.Sprint("holder", i), 0, also(class, 1), below(i), lasts(time.Hour))
		standbys = append(standbys, f.join(fmt.Sprint("standby", i), 0, also(class, 1), below(i)))
	}
	f.serve()
	f.serve()
	return f, standbys
}

func TestStandbysOfOtherLocksAreNotEvaluated(t *testing.T) {
	f, standbys := newPools(t, holdrule.LockClass, 20)
	f.searches = 0
	f.release("holder3")
	f.want("after a release", f.serve(), "standby3")
	if f.searches != 1 {
		t.Errorf("got %d searches, want 1", f.searches)
	}
	if got := f.status(standbys[0]); got.Cause != ForRoom || got.Ahead != 0 || got.Start == 0 {
		t.Errorf("got %+v, want a wait for room, with nobody ahead and an expected start", got)
	}
}

func TestParkedClaimsKeepTheirOrder(t *testing.T) {
	f, _ := newPools(t, holdrule.LockClass, 2)
	f.join("of another project", 0, also(holdrule.LockClass, 1), below(1), project("q"))
	last := f.join("last", 0, also(holdrule.LockClass, 1), below(1))
	f.want("while the lock is held", f.serve(), "")
	if ahead, _ := f.scheduler.Rank(last); ahead != 2 {
		t.Errorf("got %d claims ahead of the last, want 2", ahead)
	}
	holder := "holder1"
	for _, next := range []string{"standby1", "of another project", "last"} {
		f.release(holder)
		f.want("after "+holder, f.serve(), next)
		f.want("while "+next+" holds the lock", f.serve(), "")
		holder = next
	}
}

func TestParkedClaimIsJudgedAtItsNextPoll(t *testing.T) {
	f, standbys := newPools(t, holdrule.LockClass, 1)
	f.join("impossible", 0, also(holdrule.LockClass, 2), below(1))
	f.want("a claim for two units", f.serve(), "-impossible")
	f.apply(tree.SetLimit{Project: "p", Class: holdrule.LockClass, Amount: 0})
	if err := f.scheduler.Replace(standbys[0], standbys[0].Claim()); err != nil {
		t.Fatal(err)
	}
	f.want("with a limit of 0", f.serve(), "-standby1")
}

func TestChangeOfOnePoolIsPlannedAlone(t *testing.T) {
	f := newFarm(t, 0, 0)
	for id := 1; id <= 10; id++ { // each has a free id, so no claim is parked
		f.addPool(poolSpec{id: id, size: 2, hold: timed})
		f.apply(tree.Release{Consumers: []tree.UUID{holderOf(id, 0)}})
		f.join("", 0, also(address, 2), below(id))
	}
	f.serve()
	f.apply(tree.SetHold{Consumer: holderOf(3, 1), For: time.Minute.Microseconds(), Lease: 30})
	in, pacer := f.input(), &countingPacer{}
	in.Pacer = pacer
	f.scheduler.Round(in, f)
	if pacer.count != 1 {
		t.Errorf("got %d plans, want 1", pacer.count)
	}
}

// A parked claim would not notice that another provider can serve it.
func TestStandbyTakesLockOfChild(t *testing.T) {
	f, _ := newPools(t, holdrule.LockClass, 0)
	f.apply(tree.CreateProvider{UUID: num(1), Name: "parent"}, tree.CreateProvider{UUID: num(2), Name: "child", Parent: tree.ByName("parent")})
	for i, name := range []string{"parent", "child"} {
		f.apply(tree.SetInventories{Provider: tree.ByName(name), Inventories: inventory(holdrule.LockClass, 1)}, claimOf(7+i, holdrule.LockClass, name),
			tree.SetHold{Consumer: num(7 + i), Lease: 30})
	}
	f.join("standby", 0, also(holdrule.LockClass, 1), below(1))
	f.want("while both are held", f.serve(), "")
	f.apply(tree.Release{Consumers: []tree.UUID{num(8)}})
	f.want("after the child's release", f.serve(), "standby")
}
