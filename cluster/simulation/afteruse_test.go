package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// The lab has each kind of thing that needs cleaning, and addresses of idClass that rest.
const (
	boardClass = "CUSTOM_BOARD" // one unit on a provider of its own, in a machine
	slotClass  = "CUSTOM_SLOT"  // counted units of a machine
	phoneClass = "CUSTOM_PHONE" // ids that all machines share

	labMachines      = 3
	boardsPerMachine = 2
	slotsPerMachine  = 3
	labPhones        = 5
	labAddresses     = 8
	labUsers         = 8
	labCleaners      = 3
	addressRest      = 3 * time.Second
)

// spareBoard is cordoned until the restore, so that the backup of a busy lab has something free.
const spareBoard = "machine-0-board-0"

// userTypes are the types of the users' claims. A type is free text, so that of a leftover must make no difference.
var userTypes = []string{"JOB", tree.TypeResting, tree.TypeDirty}

// labRun is a history in which users and cleaners take turns on things. They take no care, so all safety is the store's.
type labRun struct{ *workload }

// A use is a user's claim.
type use struct {
	*labRun
	random   *rand.Rand
	user     string
	consumer tree.UUID
}

// An ending is one way in which a use ends.
type ending struct {
	name string
	// hold has the claim's lease or duration.
	hold candidates.Choice
	// moves is set if the claim is to be small and on a machine, so that another machine often has room for it.
	moves bool
	// end reports whether the store has accepted the change that the ending is named after.
	end func(use) bool
}

var endings = []ending{
	{name: "release", end: use.release},
	{name: "empty claim", end: func(u use) bool { return u.tryChange(u.random, claimOf(u.consumer)) }},
	{name: "reshape", end: func(u use) bool {
		return u.tryChange(u.random, tree.Reshape{Consumers: claimOf(u.consumer).Consumers})
	}},
	{name: "removal of the user", end: use.removeUser},
	{name: "drop", end: use.drop},
	{name: "move", moves: true, end: use.move},
	{name: "migration", moves: true, end: use.migrate},
	{name: "successor in the same transaction", end: use.offerToSuccessor},
	{name: "claim again by name", end: use.claimAgain},
	{name: "end of the duration", hold: candidates.Choice{For: time.Second.Microseconds()}, end: use.awaitExpiry},
	{name: "resumption", hold: candidates.Choice{Lease: shortLease}, end: use.resume},
}

func TestAfterUseAmidFaults(t *testing.T) {
	playWorkloads(t, func(w *workload) { (&labRun{w}).play() },
		"release", "migration", "end of the duration", "cleanings", "failed cleanings", "splits", "uses after a cleaning", "uses after a rest")
}

func (r *labRun) play() {
	journal := r.keepJournal()
	first, ok := r.begin()
	if !ok {
		return
	}
	random := r.random(8)
	r.createLab(random)
	backup := r.amidFaults(r.clients()...)
	r.freeAll(random)
	newLedger(r.workload).check(journal, first)
	if r.t.Failed() {
		return
	}

	r.loseCluster()
	journal = r.keepJournal()
	restored, ok := r.restoreFrom(backup)
	if !ok {
		return
	}
	r.releaseUses(random)
	r.mustChange(random, tree.OpenPools{}, tree.UncordonProvider{Provider: tree.ByName(spareBoard)})
	r.amidFaults(r.clients()...)
	r.freeAll(random)
	ledger := newLedger(r.workload)
	ledger.assumeAllUsed(restored.Tree)
	ledger.check(journal, restored)
}

func (r *labRun) createLab(random *rand.Rand) {
	cleaned := func(class string, inventories []tree.InventoryOf) []tree.InventoryOf {
		inventories[0].Class, inventories[0].AfterUse = class, "clean"
		return inventories
	}
	ops := []tree.Op{
		tree.CreateResourceClass{Class: boardClass}, tree.CreateResourceClass{Class: slotClass}, tree.CreateResourceClass{Class: phoneClass},
		tree.CreateProvider{UUID: requestID(random), Name: poolName(0)},
		tree.CreateProvider{UUID: requestID(random), Name: poolName(1), Parent: poolRef(0)},
		tree.CreateProvider{UUID: requestID(random), Name: "lab", Parent: poolRef(1)},
		tree.SetInventories{Provider: tree.ByName("lab"), Inventories: cleaned(phoneClass, poolInventories(0, labPhones))},
		restingPool(0, 0, labAddresses),
	}
	for m := range labMachines {
		machine := fmt.Sprint("machine-", m)
		ops = append(ops, createMachine(random, machine, "lab", cleaned(slotClass, total(slotsPerMachine)))...)
		for b := range boardsPerMachine {
			board := fmt.Sprint(machine, "-board-", b)
			ops = append(ops, tree.CreateProvider{UUID: requestID(random), Name: board, Parent: tree.ByName(machine)},
				tree.SetInventories{Provider: tree.ByName(board), Inventories: cleaned(boardClass, total(1))})
		}
	}
	r.mustChange(random, append(ops, tree.CordonProvider{Provider: tree.ByName(spareBoard)})...)
}

// restingPool returns the operation that gives a pool the addresses from first up to, but without, end.
func restingPool(pool, first, end int) tree.Op {
	inventories := poolInventories(first, end)
	for i := range inventories {
		inventories[i].AfterUse = addressRest.String()
	}
	return tree.SetInventories{Provider: poolRef(pool), Inventories: inventories}
}

func (r *labRun) clients() []func(*rand.Rand) {
	all := append(slices.Repeat([]func(*rand.Rand){r.clean}, labCleaners), r.split)
	for i := range labUsers {
		all = append(all, func(random *rand.Rand) { r.use(random, fmt.Sprint("user-", i)) })
	}
	return all
}

// split divides the addresses anew between the two pools, whether they are free, held or resting.
func (r *labRun) split(random *rand.Rand) {
	time.Sleep(between(random, 100*time.Millisecond, 2*time.Second))
	bound, low := random.IntN(labAddresses+1), random.IntN(2)
	r.mustChange(random, restingPool(low, 0, bound), restingPool(1-low, bound, labAddresses))
	r.count("splits", 1)
}

// use claims some things, and ends their use in a random way.
func (r *labRun) use(random *rand.Rand, user string) {
	time.Sleep(between(random, 10*time.Millisecond, 500*time.Millisecond))
	u, e := use{r, random, user, requestID(random)}, pick(random, endings)
	classes := []string{boardClass, phoneClass, idClass}
	if e.hold.Lease == 0 { // the ledger can't tell whose dirty slot a resumption would take back
		classes = append(classes, slotClass)
	}
	var resources []candidates.Resource
	for _, i := range random.Perm(len(classes))[:1+random.IntN(2)] {
		resources = append(resources, candidates.Resource{Class: classes[i], Amount: pick(random, []int64{1, 1, 2})})
	}
	if e.moves {
		resources = []candidates.Resource{{Class: pick(random, []string{boardClass, slotClass}), Amount: 1}}
	}
	choice := e.hold
	choice.Consumers, choice.Remember = []tree.ConsumerClaim{{Consumer: u.consumer, User: user, Type: pick(random, userTypes)}}, true
	if !r.choose(random, choice, resources...) {
		u.claimLeftover()
		return
	}
	time.Sleep(between(random, 0, 300*time.Millisecond))
	r.countIf(e.name, e.end(u))
	u.release()
}

// allocations returns what the claim has now.
func (u use) allocations() []tree.AllocationOf {
	if c, exists := u.read(u.random).Tree.FindConsumer(u.consumer); exists {
		return allocationsOf(c)
	}
	return nil
}

func (u use) release() bool { return u.tryChange(u.random, release(u.consumer)) }

// claimLeftover names what is dirty or resting, and tries to free it with a plain release.
func (u use) claimLeftover() {
	left, found := pickLeftover(u.random, u.read(u.random), tree.TypeDirty, tree.TypeCleanFailed, tree.TypeResting)
	if !found {
		return
	}
	if u.random.IntN(2) == 0 {
		u.tryChange(u.random, release(left.UUID()))
	}
	if u.tryChange(u.random, claimOf(u.consumer, allocationsOf(left)...)) {
		u.release()
	}
}

func (u use) removeUser() bool {
	add := tree.AddUser{Name: u.user, Roles: []string{"user"}, Token: "default"}
	copy(add.Hash[:], u.consumer[:])
	return u.tryChange(u.random, add, tree.RemoveUser{Name: u.user, Release: true})
}

func (u use) drop() bool {
	all := u.allocations()
	if len(all) == 0 {
		return false
	}
	a := pick(u.random, all)
	return u.amend(u.random, u.consumer, candidates.Amendment{Drop: []candidates.Part{{Provider: a.Provider.String(), Class: a.Class, Amount: 1}}})
}

func (u use) move() bool {
	return u.amend(u.random, u.consumer, candidates.Amendment{Move: &candidates.Move{}})
}

// migrate begins a migration, and finishes or aborts it. Each side is one unit.
func (u use) migrate() bool {
	if !u.amend(u.random, u.consumer, candidates.Amendment{Move: &candidates.Move{KeepSource: true}}) {
		return false
	}
	return u.drop()
}

// offerToSuccessor releases the claim, and asks for its things for another consumer in the same transaction.
func (u use) offerToSuccessor() bool {
	successor := requestID(u.random)
	return u.tryChange(u.random, release(u.consumer), claimOf(successor, u.allocations()...)) && u.tryChange(u.random, release(successor))
}

// claimAgain releases the claim, and names the same things a moment later, as a container does at a restart.
func (u use) claimAgain() bool {
	again := claimOf(u.consumer, u.allocations()...)
	again.Consumers[0].User = u.user
	u.release()
	time.Sleep(between(u.random, 0, time.Second))
	return u.tryChange(u.random, again)
}

// awaitExpiry waits until the leader has ended the claim.
func (u use) awaitExpiry() bool {
	for len(u.allocations()) > 0 {
		if u.healing.Load() {
			return false
		}
		time.Sleep(300 * time.Millisecond)
	}
	return true
}

// resume lets the lease run out, and races the cleaners for the things.
func (u use) resume() bool {
	if !u.awaitExpiry() {
		return false
	}
	time.Sleep(between(u.random, 0, time.Second))
	return u.tryChange(u.random, tree.Resume{Consumer: u.consumer})
}

func pickLeftover(random *rand.Rand, view *cluster.View, types ...string) (_ tree.Consumer, found bool) {
	all := slices.DeleteFunc(slices.Collect(view.Tree.Consumers(tree.UUID{})), func(c tree.Consumer) bool {
		return c.Project() != tree.AfterUseProject || !slices.Contains(types, c.Type())
	})
	if len(all) == 0 {
		return tree.Consumer{}, false
	}
	return pick(random, all), true
}

// clean takes a dirty thing over. It succeeds, fails, dies, or reports its success after its lease.
func (r *labRun) clean(random *rand.Rand) {
	time.Sleep(between(random, 10*time.Millisecond, 300*time.Millisecond))
	left, found := pickLeftover(random, r.read(random), tree.TypeDirty, tree.TypeCleanFailed)
	if !found {
		return
	}
	outcome, cleaner := random.IntN(20), requestID(random)
	if outcome == 0 {
		r.countIf("overrides", r.tryChange(random, tree.ReleaseClean{Consumers: []tree.UUID{left.UUID()}}))
		return
	}
	takeOver := tree.Claim{Consumers: []tree.ConsumerClaim{
		{Consumer: cleaner, User: "cleaner", Type: tree.TypeCleaning, Allocations: allocationsOf(left)}, {Consumer: left.UUID()},
	}}
	txn := tree.Txn{
		Preconditions: []tree.Precondition{{Kind: tree.ConsumerGeneration, Consumer: left.UUID(), Value: left.Generation()}},
		Ops:           []tree.Op{takeOver, tree.SetHold{Consumer: cleaner, Lease: shortLease}},
	}
	if r.change(random, txn).Refused != nil {
		return
	}
	time.Sleep(between(random, 0, 200*time.Millisecond))
	succeed := tree.ReleaseClean{Consumers: []tree.UUID{cleaner}}
	switch {
	case outcome == 1: // it dies
	case outcome == 2:
		time.Sleep((shortLease + 2) * time.Second)
		r.tryChange(random, succeed)
	case outcome < 6:
		r.countIf("failed cleanings", r.tryChange(random, release(cleaner)))
	default:
		r.countIf("cleanings", r.tryChange(random, succeed))
	}
}

// releaseUses releases the claims of users and cleaners.
func (r *labRun) releaseUses(random *rand.Rand) {
	for c := range r.read(random).Tree.Consumers(tree.UUID{}) {
		if c.Project() != tree.AfterUseProject {
			r.tryChange(random, release(c.UUID())) // it may have just expired
		}
	}
}

// freeAll ends all uses, cleans everything, and waits until the rests have ended by themselves.
func (r *labRun) freeAll(random *rand.Rand) {
	r.releaseUses(random)
	for c := range r.read(random).Tree.Consumers(tree.UUID{}) {
		if c.Type() != tree.TypeResting {
			r.mustChange(random, tree.ReleaseClean{Consumers: []tree.UUID{c.UUID()}})
		}
	}
	r.await("all rests have ended", func(context.Context) error {
		if n := r.read(random).Tree.NumConsumers(); n > 0 {
			return fmt.Errorf("%d claims remain", n)
		}
		return nil
	})
}
