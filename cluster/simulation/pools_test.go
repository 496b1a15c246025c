package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

const (
	pools       = 3
	poolHolders = 6
	// spaceIDs is the number of ids in all pools. It is so small that every id is given out many times.
	spaceIDs = 30
)

// poolRun is a history in which programs use ids, while an operator rearranges their pools.
type poolRun struct {
	*workload
	holders [poolHolders]idHolder
	users   map[idset.ID]tree.UUID // the ids that a program is using; guarded by lock
}

// idHolder is a program. It uses the ids that it has first seen in its claim, until just before its release.
type idHolder struct {
	consumer tree.UUID
	ids      []idset.ID // sorted; empty while it has no claim
}

func TestPoolsAmidFaults(t *testing.T) {
	playWorkloads(t, func(w *workload) { (&poolRun{workload: w, users: map[idset.ID]tree.UUID{}}).play() },
		"claims", "splits", "merges", "moved claims", "cordons", "claims refused by a cordon", "careless changes refused", "claims made again")
}

// play runs the programs amid faults twice, with a restore in between.
func (r *poolRun) play() {
	if _, ok := r.begin(); !ok {
		return
	}
	random := r.random(8)
	var create []tree.Op
	for i := range pools {
		create = append(create, tree.CreateProvider{UUID: requestID(random), Name: poolName(i)})
	}
	r.mustChange(random, append(create, tree.SetInventories{Provider: poolRef(0), Inventories: poolInventories(0, spaceIDs)})...)
	backup := r.work()
	if r.t.Failed() {
		return
	}
	r.loseCluster()
	if restored, ok := r.restoreFrom(backup); ok {
		r.repair(restored)
		r.work()
	}
}

// work runs the holders and the operator amid faults, and returns a state from that time.
func (r *poolRun) work() *cluster.View {
	clients := []func(*rand.Rand){r.operate}
	for i := range r.holders {
		clients = append(clients, func(random *rand.Rand) { r.hold(&r.holders[i], random) })
	}
	backup := r.amidFaults(clients...)
	last := r.current(r.random(11))
	for i := range r.holders {
		r.checkHolder(&r.holders[i], last)
	}
	if got, want := last.Tree.NumHeldIDs(), len(r.users); got != want {
		r.t.Errorf("got %d held ids in the end, want the %d that are in use", got, want)
	}
	return backup
}

// repair follows the manual's steps after a restore.
func (r *poolRun) repair(restored *cluster.View) {
	random := r.random(12)
	for c := range restored.Tree.Consumers(tree.UUID{}) {
		if !slices.ContainsFunc(r.holders[:], func(h idHolder) bool { return h.consumer == c.UUID() && len(h.ids) > 0 }) {
			r.mustChange(random, tree.Release{Consumers: []tree.UUID{c.UUID()}})
		}
	}
	for _, h := range r.holders {
		if _, kept := restored.Tree.FindConsumer(h.consumer); !kept && len(h.ids) > 0 {
			claim := claimIn(rangesIn(restored), h.consumer, h.ids, true)
			r.mustChange(random, tree.Claim{Consumers: []tree.ConsumerClaim{claim}})
			r.count("claims made again", 1)
		}
	}
	for p := range restored.Tree.Cordoned(0) { // the operator was stopped in the middle of a step
		r.mustChange(random, tree.UncordonProvider{Provider: tree.ByName(p.Name())})
	}
	r.mustChange(random, tree.OpenPools{})
}

// hold takes one step of a program: it claims ids, checks them or releases them.
func (r *poolRun) hold(h *idHolder, random *rand.Rand) {
	time.Sleep(between(random, 10*time.Millisecond, 400*time.Millisecond))
	switch {
	case len(h.ids) == 0:
		r.claim(h, random)
	case random.IntN(4) > 0:
		r.checkHolder(h, r.current(random))
	default:
		r.lock.Lock()
		for _, id := range h.ids {
			delete(r.users, id)
		}
		r.lock.Unlock()
		h.ids = nil
		r.mustChange(random, tree.Release{Consumers: []tree.UUID{h.consumer}})
	}
}

func (r *poolRun) claim(h *idHolder, random *rand.Rand) {
	h.consumer = requestID(random)
	pool, amount := random.IntN(pools), 1+random.IntN(maxClientIDs)
	txn := tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{
		{Consumer: h.consumer, Allocations: []tree.AllocationOf{{Provider: poolRef(pool), Class: idClass, Amount: int64(amount)}}},
	}}}}
	result := r.change(random, txn)
	if result.Refused != nil {
		if result.Refused.Code == tree.CodeForbidden {
			r.count("claims refused by a cordon", 1)
		}
		return
	}
	r.count("claims", 1)
	view := r.current(random)
	if h.ids = idsIn(view, h.consumer); len(h.ids) != amount {
		r.t.Errorf("the new claim %v has the ids %v, want %d", h.consumer, h.ids, amount)
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	for _, id := range h.ids {
		if other, used := r.users[id]; used {
			r.t.Errorf("claim %v got the id %v, which %v is using", h.consumer, id, other)
		}
		r.users[id] = h.consumer
	}
}

func (r *poolRun) checkHolder(h *idHolder, view *cluster.View) {
	if got := idsIn(view, h.consumer); !slices.Equal(got, h.ids) {
		r.t.Errorf("at index %d, claim %v has the ids %v, want %v", view.Index, h.consumer, got, h.ids)
	}
}

// operate changes the pools. Its plans may be outdated or careless, so the cluster must refuse those that would do harm.
func (r *poolRun) operate(random *rand.Rand) {
	time.Sleep(between(random, 10*time.Millisecond, 300*time.Millisecond))
	view, pool := r.current(random), random.IntN(pools)
	switch random.IntN(6) {
	case 0:
		r.mustChange(random, tree.CordonProvider{Provider: poolRef(pool)})
		r.count("cordons", 1)
		cordoned := r.current(random)
		time.Sleep(between(random, 0, time.Second))
		for c := range r.current(random).Tree.Consumers(tree.UUID{}) {
			if _, old := cordoned.Tree.FindConsumer(c.UUID()); !old && c.Allocations()[0].Provider.Name() == poolName(pool) {
				r.t.Errorf("claim %v got new ids from the cordoned %s", c.UUID(), poolName(pool))
			}
		}
		r.mustChange(random, tree.UncordonProvider{Provider: poolRef(pool)})
	case 1: // one pool grows, whatever the others list
		from, to := spaceIDs-random.IntN(spaceIDs)-1, spaceIDs
		if ranges := rangesIn(view)[pool]; ranges != "" {
			first, _ := ranges.At(0)
			from = min(from, int(first.Lo)) //nolint:gosec // small
		}
		grow := tree.SetInventories{Provider: poolRef(pool), Inventories: poolInventories(from, to)}
		if r.change(random, tree.Txn{Ops: []tree.Op{grow}}).Refused != nil {
			r.count("careless changes refused", 1)
		}
	default:
		r.rearrange(view, random)
	}
}

// rearrange divides the ids anew among the pools, some of which may get none, and moves the claims in view along.
func (r *poolRun) rearrange(view *cluster.View, random *rand.Rand) {
	bounds := []int{0, spaceIDs}
	for range pools - 1 {
		bounds = append(bounds, max(0, random.IntN(spaceIDs+spaceIDs/2)-spaceIDs/2))
	}
	slices.Sort(bounds)
	var reshape tree.Reshape
	before, after := rangesIn(view), [pools]idset.Ranges{}
	for i, pool := range random.Perm(pools) {
		inventories := poolInventories(bounds[i], bounds[i+1])
		if len(inventories) > 0 {
			after[pool] = inventories[0].IDs
		}
		reshape.Inventories = append(reshape.Inventories, tree.ReshapeInventories{Provider: poolRef(pool), Inventories: inventories})
	}
	var txn tree.Txn
	named, careless := random.IntN(2) == 0, random.IntN(4) == 0
	for c := range view.Tree.Consumers(tree.UUID{}) {
		ids := idsIn(view, c.UUID())
		if slices.Equal(claimIn(before, c.UUID(), ids, true).Allocations, claimIn(after, c.UUID(), ids, true).Allocations) {
			continue
		}
		claim := claimIn(after, c.UUID(), ids, named && !careless)
		// A claim that leaves an id in its old pool asks for another, so only one whose ids all move is misplaced.
		stays := func(id idset.ID) bool {
			has := func(r idset.Ranges) bool { return r.Has(id) }
			return slices.IndexFunc(before[:], has) == slices.IndexFunc(after[:], has)
		}
		if careless && !slices.ContainsFunc(ids, stays) { // all to one pool, which may not list them
			claim.Allocations = []tree.AllocationOf{{Provider: claim.Allocations[0].Provider, Class: idClass, Amount: int64(len(ids))}}
		}
		reshape.Consumers = append(reshape.Consumers, claim)
		txn.Preconditions = append(txn.Preconditions, tree.Precondition{Kind: tree.ConsumerGeneration, Consumer: c.UUID(), Value: c.Generation()})
	}
	txn.Ops = []tree.Op{reshape}
	if r.change(random, txn).Refused != nil {
		return
	}
	r.count("moved claims", len(reshape.Consumers))
	numbered := func(all [pools]idset.Ranges) int {
		return len(slices.DeleteFunc(all[:], func(r idset.Ranges) bool { return r == "" }))
	}
	r.count("splits", max(0, numbered(after)-numbered(before)))
	r.count("merges", max(0, numbered(before)-numbered(after)))
}

// current returns the current state, in which each id must be in exactly one pool.
func (r *poolRun) current(random *rand.Rand) *cluster.View {
	view := r.read(random)
	all := rangesIn(view)
	for n := range uint64(spaceIDs) {
		listing := slices.DeleteFunc(slices.Clone(all[:]), func(r idset.Ranges) bool { return !r.Has(idset.ID{Lo: n}) })
		if len(listing) != 1 {
			r.t.Errorf("at index %d, got the id %d in the pools %v, want it in one", view.Index, n, listing)
			break
		}
	}
	if err := view.Tree.Check(); err != nil {
		r.t.Errorf("Check() of the state at index %d = %v, want nil", view.Index, err)
	}
	return view
}

func poolName(i int) string  { return fmt.Sprint("pool-", i) }
func poolRef(i int) tree.Ref { return tree.ByName(poolName(i)) }

// poolInventories returns the inventories of a pool with the ids from first up to, but without, end.
func poolInventories(first, end int) []tree.InventoryOf {
	if first == end {
		return nil
	}
	inventories := total(int64(end - first))
	inventories[0].Class, inventories[0].Space = idClass, "site"
	inventories[0].IDs = idset.Ranges(idset.ListOf([]idset.ID{{Lo: uint64(first)}, {Lo: uint64(end - 1)}})) //nolint:gosec // not negative
	return inventories
}

func rangesIn(view *cluster.View) (all [pools]idset.Ranges) {
	for i := range all {
		p, _ := view.Tree.Find(poolRef(i))
		all[i] = p.IDs(idClass)
	}
	return all
}

// idsIn returns the sorted ids of a consumer.
func idsIn(view *cluster.View, consumer tree.UUID) (ids []idset.ID) {
	if c, ok := view.Tree.FindConsumer(consumer); ok {
		for j := range c.Allocations() {
			ids = slices.AppendSeq(ids, c.IDs(j).All)
		}
	}
	slices.SortFunc(ids, idset.ID.Compare)
	return ids
}

// claimIn returns a claim for ids on the pools that list them. It has only their amounts, unless named is set.
func claimIn(all [pools]idset.Ranges, consumer tree.UUID, ids []idset.ID, named bool) tree.ConsumerClaim {
	claim := tree.ConsumerClaim{Consumer: consumer}
	for i, ranges := range all {
		listed := slices.DeleteFunc(slices.Clone(ids), func(id idset.ID) bool { return !ranges.Has(id) })
		if len(listed) == 0 {
			continue
		}
		allocation := tree.AllocationOf{Provider: poolRef(i), Class: idClass, Amount: int64(len(listed))}
		if named {
			allocation.IDs = idset.ListOf(listed)
		}
		claim.Allocations = append(claim.Allocations, allocation)
	}
	return claim
}
