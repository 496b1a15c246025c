package simulation

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// The site has racks of hosts. Each of subnets can list ids: the site and the racks as the hosts' ancestors, and the
// shared networks through the racks' aggregates.
var (
	racks          = []string{"rack-0", "rack-1"}
	rackAggregates = []tree.UUID{{0: 0xa0}, {0: 0xa1}}
	siteHosts      = []string{"host-0", "host-1", "host-2", "host-3"}
	sharedNetworks = []string{"net-0", "net-1"}
	subnets        = slices.Concat([]string{"site"}, racks, sharedNetworks)
)

// typeFound is the type of the claims that a search has made.
const typeFound = "FOUND"

// subnetRun is a history in which servers claim hosts with ids, while an operator edits only providers and ranges.
type subnetRun struct {
	*workload
	servers [poolHolders]tree.UUID // the consumer of each, or zero
	// ids has the sorted ids that each consumer was first seen with, in either cluster. No client ever asks for others.
	ids map[tree.UUID][]idset.ID
}

func TestSubnetsAmidFaults(t *testing.T) {
	playWorkloads(t, func(w *workload) { (&subnetRun{workload: w, ids: map[tree.UUID][]idset.ID{}}).play() },
		"claims", "moved claims", "ids that followed", "changes of ranges refused", "moved hosts", "moves of hosts refused", "cordons")
}

func (r *subnetRun) play() {
	journal := r.keepJournal()
	first, ok := r.begin()
	if !ok {
		return
	}
	random := r.random(8)
	r.createSite(random)
	backup := r.amidFaults(r.clients()...)
	lost := r.read(random)
	r.checkJournal(journal, first, false)
	if r.t.Failed() {
		return
	}

	r.loseCluster()
	journal = r.keepJournal()
	restored, ok := r.restoreFrom(backup)
	if !ok {
		return
	}
	r.tryClosedPools(random)
	r.repair(random, lost)
	r.amidFaults(r.clients()...)
	r.checkJournal(journal, restored, backup.Tree.HasIDs())
}

func (r *subnetRun) createSite(random *rand.Rand) {
	ops := []tree.Op{
		tree.CreateProvider{UUID: requestID(random), Name: "site"},
		tree.SetInventories{Provider: tree.ByName("site"), Inventories: poolInventories(0, spaceIDs)},
	}
	for i, rack := range racks {
		ops = append(ops, tree.CreateProvider{UUID: requestID(random), Name: rack, Parent: tree.ByName("site")},
			tree.ChangeAggregates{Mode: tree.Add, Provider: tree.ByName(rack), Aggregates: rackAggregates[i : i+1]})
	}
	for i, host := range siteHosts {
		ops = append(ops, createMachine(random, host, racks[i%len(racks)], total(poolHolders))...)
	}
	r.mustChange(random, ops...)
}

func (r *subnetRun) clients() []func(*rand.Rand) {
	all := []func(*rand.Rand){r.operate, r.lapse, r.lapse}
	for i := range r.servers {
		all = append(all, func(random *rand.Rand) { r.serve(random, &r.servers[i]) })
	}
	return all
}

// claim searches for a host and ids. It returns the new consumer, or zero.
func (r *subnetRun) claim(random *rand.Rand, lease uint32) tree.UUID {
	consumer := requestID(random)
	choice := candidates.Choice{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Type: typeFound}}, Lease: lease, Remember: true}
	ids := candidates.Resource{Class: idClass, Amount: 1 + random.Int64N(maxClientIDs)}
	if !r.countIf("claims", r.choose(random, choice, candidates.Resource{Class: class, Amount: 1}, ids)) {
		return tree.UUID{}
	}
	return consumer
}

// serve takes one step in the life of a server's claim.
func (r *subnetRun) serve(random *rand.Rand, consumer *tree.UUID) {
	time.Sleep(between(random, 10*time.Millisecond, time.Second))
	if consumer.IsZero() {
		*consumer = r.claim(random, 0)
		return
	}
	c, exists := r.read(random).Tree.FindConsumer(*consumer)
	switch {
	case !exists:
		r.t.Fatalf("the claim %v is gone, and nobody has released it", *consumer)
	case random.IntN(3) == 0:
		r.mustChange(random, release(*consumer))
		*consumer = tree.UUID{}
	case len(hostsOf(c)) > 1: // finish or abort the migration
		r.amend(random, *consumer, candidates.Amendment{Drop: []candidates.Part{{Provider: pick(random, hostsOf(c))}}})
	default:
		r.countIf("moved claims", r.amend(random, *consumer, candidates.Amendment{Move: &candidates.Move{KeepSource: random.IntN(2) == 0}}))
	}
}

// lapse lets a lease run out, and resumes it while the ranges go on changing.
func (r *subnetRun) lapse(random *rand.Rand) {
	consumer := r.claim(random, shortLease)
	time.Sleep(between(random, shortLease*time.Second, 2*shortLease*time.Second))
	if !consumer.IsZero() {
		r.countIf("resumed claims", r.tryChange(random, tree.Resume{Consumer: consumer}))
		r.tryChange(random, release(consumer))
	}
}

// operate makes a random change without regard for the claims. The cluster must refuse those that would do harm.
func (r *subnetRun) operate(random *rand.Rand) {
	time.Sleep(between(random, 10*time.Millisecond, 200*time.Millisecond))
	view := r.read(random)
	switch n := random.IntN(12); {
	case n == 0:
		provider := tree.ByName(pick(random, slices.Concat(subnets[1:], siteHosts)))
		r.countIf("cordons", r.tryChange(random, tree.CordonProvider{Provider: provider}))
	case n < 3:
		for p := range view.Tree.Cordoned(0) {
			r.mustChange(random, tree.UncordonProvider{Provider: tree.ByName(p.Name())})
		}
	case n < 6:
		moved := r.tryChange(random, tree.MoveProvider{Provider: tree.ByName(pick(random, siteHosts)), Parent: tree.ByName(pick(random, racks))})
		r.countIf("moved hosts", moved)
		r.countIf("moves of hosts refused", !moved)
	default:
		r.countIf("changes of ranges refused", !r.setRanges(random, view, randomListing(random, listingIn(view.Tree))))
	}
}

// A listing has the name of the subnet that lists each id, or "".
type listing [spaceIDs]string

func listingIn(s *tree.State) (l listing) {
	for p := range s.NumberedProviders() {
		for n := range uint64(spaceIDs) {
			if p.IDs(idClass).Has(idset.ID{Lo: n}) {
				l[n] = p.Name()
			}
		}
	}
	return l
}

// randomListing gives a range, or all of one subnet, to another subnet or to none.
func randomListing(random *rand.Rand, l listing) listing {
	to := pick(random, append([]string{"", "site"}, subnets...))
	first := random.IntN(spaceIDs)
	end, merged := first+1+random.IntN(spaceIDs/3), l[first]
	isMerge := random.IntN(4) == 0
	for n := range l {
		if (isMerge && l[n] == merged) || (!isMerge && first <= n && n < end) {
			l[n] = to
		}
	}
	return l
}

// inventoriesOf returns the inventory with the ids of a subnet, or nil if it lists none.
func (l *listing) inventoriesOf(subnet string) []tree.InventoryOf {
	var bounds []idset.ID
	count := 0
	for n := range uint64(spaceIDs) {
		if l[n] != subnet {
			continue
		}
		if n == 0 || l[n-1] != subnet {
			bounds = append(bounds, idset.ID{Lo: n}, idset.ID{})
		}
		bounds[len(bounds)-1] = idset.ID{Lo: n}
		count++
	}
	inventories := poolInventories(0, count)
	if count > 0 {
		inventories[0].IDs = idset.Ranges(idset.ListOf(bounds))
	}
	return inventories
}

// setRanges writes a listing in one transaction, in any order, and reports whether it was accepted. A shared network
// whose ranges change is created, removed or given other aggregates too.
func (r *subnetRun) setRanges(random *rand.Rand, view *cluster.View, want listing) bool {
	have := listingIn(view.Tree)
	var ops []tree.Op
	for _, i := range random.Perm(len(subnets)) {
		name, inventories := subnets[i], want.inventoriesOf(subnets[i])
		if slices.Equal(inventories, have.inventoriesOf(name)) {
			continue
		}
		ref, isShared := tree.ByName(name), slices.Contains(sharedNetworks, name)
		if isShared && inventories == nil {
			ops = append(ops, tree.RemoveProvider{Provider: ref})
			continue
		}
		_, exists := view.Tree.Find(ref)
		if !exists {
			ops = append(ops, tree.CreateProvider{UUID: requestID(random), Name: name},
				tree.ChangeTraits{Mode: tree.Add, Provider: ref, Traits: []string{"MISC_SHARES_VIA_AGGREGATE"}})
		}
		ops = append(ops, tree.SetInventories{Provider: ref, Inventories: inventories})
		if isShared && (!exists || random.IntN(2) == 0) {
			aggregates := pick(random, [][]tree.UUID{rackAggregates, rackAggregates, rackAggregates[:1], rackAggregates[1:]})
			ops = append(ops, tree.ChangeAggregates{Mode: tree.Set, Provider: ref, Aggregates: aggregates})
		}
	}
	return len(ops) == 0 || r.tryChange(random, ops...)
}

// tryClosedPools is what happens before the operator's repair: ranges change, and clients come back.
// checkJournal finds any id that is picked meanwhile.
func (r *subnetRun) tryClosedPools(random *rand.Rand) {
	for range 10 {
		r.operate(random)
		r.claim(random, shortLease)
		allocation := tree.AllocationOf{Provider: tree.ByName(pick(random, subnets)), Class: idClass, Amount: 1}
		r.tryChange(random, claimOf(requestID(random), allocation))
	}
}

// repair gives the servers the hosts and ids that they had in the lost cluster, and then opens the pools.
func (r *subnetRun) repair(random *rand.Rand, lost *cluster.View) {
	view := r.read(random)
	for c := range view.Tree.Consumers(tree.UUID{}) {
		if !slices.Contains(r.servers[:], c.UUID()) {
			r.tryChange(random, release(c.UUID())) // its lease may have just run out
		}
	}
	l := listingIn(view.Tree)
	for n := range l {
		l[n] = cmp.Or(l[n], "site")
	}
	if !r.setRanges(random, view, l) {
		r.t.Error("got a rejection for adding the unlisted ids to the site, want none")
	}
	for _, consumer := range r.servers {
		if _, kept := view.Tree.FindConsumer(consumer); kept || consumer.IsZero() {
			continue
		}
		was, _ := lost.Tree.FindConsumer(consumer)
		allocations := []tree.AllocationOf{{Provider: tree.ByName(hostsOf(was)[0]), Class: class, Amount: 1}}
		for _, subnet := range subnets {
			if ids := slices.DeleteFunc(idsIn(lost, consumer), func(id idset.ID) bool { return l[id.Lo] != subnet }); len(ids) > 0 {
				allocations = append(allocations, tree.AllocationOf{Provider: tree.ByName(subnet), Class: idClass, Amount: int64(len(ids)), IDs: idset.ListOf(ids)})
			}
		}
		r.mustChange(random, claimOf(consumer, allocations...))
		r.count("claims made again", 1)
	}
	r.mustChange(random, tree.OpenPools{})
}

// checkJournal checks every state after first. isClosed is set if the cluster must pick no id before an OpenPools.
func (r *subnetRun) checkJournal(j *journal, first *cluster.View, isClosed bool) {
	for e := range j.since(first) {
		isClosed = isClosed && len(opsOf[tree.OpenPools](e.accepted...)) == 0
		for c := range e.after.Tree.Consumers(tree.UUID{}) {
			got := idsIn(e.after, c.UUID())
			switch want, known := r.ids[c.UUID()]; {
			case known && !slices.Equal(got, want):
				r.t.Errorf("at index %d, claim %v has the ids %v, want %v as before", e.Index, c.UUID(), got, want)
			case !known && isClosed:
				r.t.Errorf("at index %d, claim %v got the ids %v, want none before the restored pools are opened", e.Index, c.UUID(), got)
			}
			r.ids[c.UUID()] = got
		}
		r.checkNotParted(e)
		if len(opsOf[tree.UncordonProvider](e.accepted...)) == 0 {
			r.checkCordons(e)
		}
	}
}

// checkNotParted checks that each host of a claim can still use each id that it could use before the entry.
func (r *subnetRun) checkNotParted(e appliedEntry) {
	was, is := listingIn(e.before.Tree), listingIn(e.after.Tree)
	for c := range e.after.Tree.Consumers(tree.UUID{}) {
		old, existed := e.before.Tree.FindConsumer(c.UUID())
		if !existed {
			continue
		}
		for _, id := range idsIn(e.after, c.UUID()) {
			from, to := was[id.Lo], is[id.Lo]
			r.countIf("ids that followed", from != to)
			for _, host := range hostsOf(c) {
				if slices.Contains(hostsOf(old), host) && canUse(e.before.Tree, host, from) && !canUse(e.after.Tree, host, to) {
					r.t.Errorf("at index %d, claim %v on %s is parted from its id %v, which was in %s and is in %s", e.Index, c.UUID(), host, id, from, to)
				}
			}
		}
	}
}

// checkCordons checks an entry that lifts no cordon: no id comes back into service, and no search gets what is withheld.
func (r *subnetRun) checkCordons(e appliedEntry) {
	was, is := listingIn(e.before.Tree), listingIn(e.after.Tree)
	for n := range is {
		if isWithheld(e.before.Tree, was[n]) && is[n] != "" && !isWithheld(e.after.Tree, is[n]) {
			r.t.Errorf("at index %d, the id %d of the cordoned %s is in service in %s, want it withheld", e.Index, n, was[n], is[n])
			return
		}
	}
	for c := range e.after.Tree.Consumers(tree.UUID{}) {
		_, existed := e.before.Tree.FindConsumer(c.UUID())
		_, resumed := e.before.Tree.ExpiredClaim(c.UUID())
		if existed || resumed || c.Type() != typeFound {
			continue
		}
		for _, a := range c.Allocations() {
			if name := a.Provider.Name(); isWithheld(e.before.Tree, name) && isWithheld(e.after.Tree, name) {
				r.t.Errorf("at index %d, a search gave claim %v a part of the cordoned %s", e.Index, c.UUID(), name)
			}
		}
	}
}

// pathOf returns a provider and its ancestors, or nil if it does not exist.
func pathOf(s *tree.State, name string) (path []tree.Provider) {
	for p, ok := s.Find(tree.ByName(name)); ok; p, ok = p.Parent() {
		path = append(path, p)
	}
	return path
}

// canUse reports whether a subnet is an ancestor of a host, or a shared network in an aggregate of one.
func canUse(s *tree.State, host, subnet string) bool {
	network, exists := s.Find(tree.ByName(subnet))
	return exists && slices.ContainsFunc(pathOf(s, host), func(p tree.Provider) bool {
		return p.Name() == subnet || (slices.Contains(sharedNetworks, subnet) && slices.ContainsFunc(p.Aggregates(), network.InAggregate))
	})
}

func isWithheld(s *tree.State, provider string) bool {
	return slices.ContainsFunc(pathOf(s, provider), func(p tree.Provider) bool { return p.Cordon() != nil })
}

// hostsOf returns the names of a claim's hosts. A claim has two while it migrates.
func hostsOf(c tree.Consumer) (hosts []string) {
	for _, a := range c.Allocations() {
		if a.Class == class {
			hosts = append(hosts, a.Provider.Name())
		}
	}
	return hosts
}
