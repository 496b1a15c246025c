package labsim

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// This file sends random transactions as people and agents; rights_test.go judges them. What they may
// change lies on providers that no job uses, so the other promises need no exception for them. The
// machines and their jobs are among the things that they name without the right.

const (
	seatClass = "CUSTOM_SEAT"
	// People claim seats. closedSeats has an operator's cordon.
	seats, moreSeats, closedSeats = "seats", "seats_more", "seats_closed"
	// spareHost and its neighbour have agents' tokens, and no machines. The neighbour's name looks like
	// that of a part of spareHost.
	spareHost, neighbourHost = "box", "box_gpu2"

	operatorTrait     = "CUSTOM_RACK_7"
	operatorAggregate = "7c1f0a52-90d4-4c43-8a65-1d7c0b7b9e02"
	// txnTimeout limits a random transaction, so that it does not prolong a history that has an outage.
	txnTimeout = 3 * time.Second
)

// createTargets creates the providers for the random transactions.
func createTargets(ctx context.Context, c *client.Client) error {
	has := func(class string, ratio float64) map[string]wire.Inventory {
		return map[string]wire.Inventory{class: {Total: 1000, AllocationRatio: ratio}}
	}
	_, err := c.Txn(ctx, wire.Txn{Ops: []wire.Op{
		{CreateResourceClass: &wire.ResourceClassName{Name: seatClass}},
		{CreateTrait: &wire.TraitName{Name: operatorTrait}},
		{Populate: &wire.Populate{Providers: []wire.PopulateProvider{
			{Name: seats, Inventories: has(seatClass, 1)},
			{Name: moreSeats, Parent: seats, Inventories: has(seatClass, 1)},
			{Name: closedSeats, Parent: seats, Inventories: has(seatClass, 1)},
			{Name: spareHost},
			{Name: "box_NUMA0", Parent: spareHost, Inventories: has("VCPU", 1)},
			{Name: "box_NUMA1", Parent: spareHost},
			{Name: "box_pci_1", Parent: "box_NUMA0", Traits: []string{operatorTrait}},
			{Name: "box_pci_2", Parent: "box_NUMA1"},
			{Name: "box_disk_a", Parent: spareHost, Inventories: has("DISK_GB", 2)},
			{Name: "box_nic0", Parent: spareHost, Aggregates: []string{operatorAggregate}},
			{Name: "shelf", Parent: spareHost},
			{Name: neighbourHost},
		}}},
		{Cordon: &wire.CordonProvider{Provider: closedSeats, Reason: "repair"}},
		{Cordon: &wire.CordonProvider{Provider: "box_NUMA1", Reason: "repair"}},
	}})
	return err
}

// isSeat reports whether a claim has only seats, and so is no job's.
func isSeat(c wire.Consumer) bool {
	return !slices.ContainsFunc(c.Allocations, func(a wire.Allocation) bool { return a.Resources[seatClass] == 0 })
}

func claimOp(c wire.ConsumerClaim) wire.Op {
	return wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{c}}}
}

func releaseOp(consumer string) wire.Op {
	return wire.Op{Release: &wire.Release{Consumers: []string{consumer}}}
}

func seatsOn(provider string, amount int64) []wire.Allocation {
	return []wire.Allocation{{Provider: provider, Resources: map[string]int64{seatClass: amount}}}
}

// newSeat returns a transaction that everybody who may claim may send. The claim lasts long enough to
// be named by later transactions.
func newSeat() wire.Txn {
	id := uuid.NewString()
	return wire.Txn{Ops: []wire.Op{
		claimOp(wire.ConsumerClaim{UUID: id, Allocations: seatsOn(seats, 2)}), {Hold: &wire.HoldConsumer{Consumer: id, ForSeconds: 15}},
	}}
}

// state is all providers and claims at one revision, by UUID.
type state struct {
	wire.State
	providers map[string]wire.Provider
	claims    map[string]wire.Consumer
}

// readState returns nil if the read fails, or if something changes during it.
func (l *lab) readState(c *client.Client) (s *state) {
	l.unlocked(func() {
		ctx, cancel := context.WithTimeout(l.ctx, txnTimeout)
		defer cancel()
		providers, err := c.ProvidersPage(client.WithConsistency(ctx, wire.Linearizable), client.ProviderFilter{}, 0, "")
		if err != nil {
			return
		}
		claims, err := c.ConsumersOfPage(client.WithConsistency(ctx, wire.Session), client.ConsumerFilter{}, 0, "")
		if err != nil || claims.Revision != providers.Revision || providers.Next+claims.Next != "" {
			return
		}
		s = &state{claims.State, map[string]wire.Provider{}, map[string]wire.Consumer{}}
		for _, p := range providers.Providers {
			s.providers[p.UUID] = p
		}
		for _, claim := range claims.Consumers {
			s.claims[claim.UUID] = claim
		}
	})
	return s
}

// exchange is a transaction with the states just before and after it.
type exchange struct {
	txn           wire.Txn
	err           error
	before, after *state
}

// sendTransactions sends what next returns, each time with the token that it returns. It calls judge for
// each transaction that was the only change between two states.
func (a *action) sendTransactions(kind string, next func(*state) (string, wire.Txn), judge func(*exchange)) {
	s := a.newSockets(desk)
	defer s.close()
	reader, senders := a.connect(s, a.admin.token), map[string]*client.Client{}
	before := a.readState(reader)
	for range 12 {
		if before == nil {
			return
		}
		token, txn := next(before)
		if senders[token] == nil {
			senders[token] = a.connect(s, token)
		}
		x := &exchange{txn: txn, before: before}
		var result wire.Result
		a.requests++
		a.unlocked(func() {
			ctx, cancel := context.WithTimeout(a.ctx, txnTimeout)
			defer cancel()
			result, x.err = senders[token].Txn(client.WithChanges(ctx), txn)
		})
		a.requests--
		a.counts[kind+countSent]++
		a.judges(subjectTransaction, false) // the subject has occurred, but is not judged yet
		if x.err != nil && !client.IsRejected(x.err) {
			return
		}
		x.after = a.readState(reader)
		switch before = x.after; {
		case x.after == nil:
		case x.err != nil && x.after.Revision == x.before.Revision:
			a.counts[kind+countRefused]++
			a.judges(subjectTransaction, true)
			judge(x)
		// A transaction without effect may have the revision of somebody else's change.
		case x.err == nil && x.after.Revision == result.Revision && result.Revision <= x.before.Revision+1 && (len(result.Changes) > 0 || result.Revision == x.before.Revision):
			a.counts[kind+countAccepted]++
			a.judges(subjectTransaction, true)
			judge(x)
		default:
			a.excused(excuseOtherChange, true)
		}
	}
}

func sendPersonTransactions(a *action) {
	p := pickIf(a.Rand, a.people, func(p *person) bool { return len(p.accounts) > 1 })
	if p == nil || a.IntN(3) == 0 {
		p = pick(a.Rand, a.people)
	}
	a.happens("%s", p.name)
	// While the account can't change, it is known whose jobs the person may release.
	steady := !p.busy
	if steady {
		p.busy = true
		defer func() { p.busy = false }()
	}
	a.seedClaims(p)
	var token string
	a.sendTransactions(byPeople, func(s *state) (string, wire.Txn) {
		if token = p.token; a.IntN(4) == 0 {
			token = pick(a.Rand, filter(p.accounts, func(c account) bool { return c.token != "" })).token
		}
		var txn wire.Txn
		for range pick(a.Rand, []int{1, 1, 1, 2, 3}) {
			txn.Ops = append(txn.Ops, a.claimOps(s, p, steady)...)
		}
		return token, txn
	}, func(x *exchange) {
		if p.changing.active == 0 {
			a.judgePerson(x, p, token)
		}
	})
}

// seedClaims makes claims of every kind for the transactions of p to name.
func (a *action) seedClaims(p *person) {
	var txn wire.Txn
	for i := range 5 {
		claim := wire.ConsumerClaim{
			UUID: uuid.NewString(), User: pick(a.Rand, []*person{p, pick(a.Rand, a.people)}).name, Project: pick(a.Rand, projects),
			Allocations: seatsOn(pick(a.Rand, []string{seats, seats, closedSeats}), 2),
		}
		if txn.Ops = append(txn.Ops, claimOp(claim)); i > 0 {
			txn.Ops = append(txn.Ops, a.holdOp(claim.UUID))
		}
	}
	a.logf("claims for %s: %v", p.name, a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.Txn(ctx, txn)
		return err
	}))
}

func (a *action) holdOp(consumer string) wire.Op {
	hold := &wire.HoldConsumer{Consumer: consumer, ForSeconds: 10 + a.Int64N(10)}
	if a.IntN(2) == 0 {
		hold.LeaseSeconds = 10
	}
	return wire.Op{Hold: hold}
}

// claimOps returns a few random operations of a person.
func (a *action) claimOps(s *state, p *person, steady bool) []wire.Op {
	all := slices.SortedFunc(maps.Values(s.claims), func(x, y wire.Consumer) int { return x.CreatedAt.Compare(y.CreatedAt) })
	role, target := p.account().role, wire.Consumer{UUID: uuid.NewString(), Allocations: seatsOn(seats, 2)}
	named := filter(all, isSeat)
	if own := filter(named, func(c wire.Consumer) bool { return c.User == p.name }); len(own) > 0 && a.IntN(3) > 0 {
		named = own
	}
	if len(named) > 0 {
		target = pick(a.Rand, named)
	}
	claim := wire.ConsumerClaim{UUID: target.UUID, Allocations: seatsOn(pick(a.Rand, []string{seats, seats, moreSeats, closedSeats}), 1+a.Int64N(3))}
	switch a.IntN(8) {
	case 0:
		claim.User = pick(a.Rand, a.people).name
	case 1:
		claim.Project = pick(a.Rand, projects)
	case 2:
		claim.User, claim.Project = target.User, target.Project
	}
	switch a.IntN(13) {
	case 0, 1, 2:
		claim.UUID = uuid.NewString()
		return []wire.Op{claimOp(claim), a.holdOp(claim.UUID)}[:min(2, 1+a.IntN(5))]
	case 3, 4:
		return []wire.Op{claimOp(claim)}
	case 5:
		claim.Allocations = target.Allocations
		return []wire.Op{claimOp(claim)}
	case 6:
		return []wire.Op{releaseOp(target.UUID), claimOp(claim), a.holdOp(claim.UUID)}[:2+a.IntN(2)]
	case 7:
		return []wire.Op{releaseOp(target.UUID)}
	case 8:
		return []wire.Op{pick(a.Rand, []wire.Op{
			{Hold: &wire.HoldConsumer{Consumer: target.UUID}},
			{NameConsumer: &wire.NameConsumer{Consumer: target.UUID, Name: "seat-" + target.UUID}},
			{SetDetails: &wire.SetDetails{Consumer: target.UUID, Details: wire.ConsumerDetails{Login: p.name}}},
		})}
	case 9:
		if steady && role != roleAdmin {
			limit := int64(5000)
			return []wire.Op{pick(a.Rand, []wire.Op{
				{Uncordon: &wire.UncordonProvider{Provider: closedSeats}},
				{SetLimit: &wire.SetLimit{Project: p.account().project, ResourceClass: seatClass, Limit: &limit}},
				{AddTraits: &wire.ChangeTraits{Provider: seats, Traits: []string{operatorTrait}}},
			})}
		}
	case 10:
		if jobs := filter(all, func(c wire.Consumer) bool { return !isSeat(c) }); steady && len(jobs) > 0 {
			c := pick(a.Rand, jobs)
			if role != roleUser || c.User == p.name { // the release may be accepted
				a.holderOf(c).released = true
			}
			return []wire.Op{releaseOp(c.UUID)}
		}
	}
	return []wire.Op{a.holdOp(target.UUID)}
}

func sendAgentTransactions(a *action) {
	host := pick(a.Rand, []string{spareHost, spareHost, spareHost, neighbourHost})
	a.happens("%s", host)
	a.sendTransactions(byAgents, func(s *state) (string, wire.Txn) {
		var txn wire.Txn
		for range pick(a.Rand, []int{1, 1, 1, 1, 2, 3}) {
			txn.Ops = append(txn.Ops, a.hostOps(s, host)...)
		}
		return a.spareTokens[host], txn
	}, func(x *exchange) { a.judgeAgent(x, host) })
}

// hostOps returns a few random operations of an agent.
func (a *action) hostOps(s *state, host string) []wire.Op {
	all := slices.SortedFunc(maps.Values(s.providers), func(x, y wire.Provider) int { return strings.Compare(x.Name, y.Name) })
	own := filter(all, func(p wire.Provider) bool { return s.onHost(p.UUID, host) })
	// Most choices are the first, which is allowed. So a refusal often has only one reason.
	choose := func(from ...string) string { return from[a.IntN(len(from))*a.IntN(2)] }
	if plain := filter(own, func(p wire.Provider) bool { return isPartOf(host, p.Name) && len(operatorSettings(&p)) == 0 }); len(plain) > 0 && a.IntN(3) == 0 {
		own = plain
	}
	provider := func() wire.Provider {
		if a.IntN(12) == 0 {
			return pick(a.Rand, all)
		}
		return pick(a.Rand, own)
	}
	p, other := provider(), provider()
	name := host + choose(pick(a.Rand, []string{"_gpu0", "_gpu1", "_pci_3", "_disk_b", "_NUMA2", "_fpga0"}), "_2", "_gpu2_pci_1", "2")
	class := choose("DISK_GB", "VCPU", "FPGA", seatClass)
	traits := &wire.ChangeTraits{Provider: p.Name, Traits: []string{choose("STORAGE_DISK_SSD", "HW_NUMA_ROOT", operatorTrait)}}
	inventory := wire.Inventory{Total: 1 + a.Int64N(100), AllocationRatio: pick(a.Rand, []float64{1, 1, 1, 2}), StepSize: 1 + a.Int64N(8)/7}
	inventories := &wire.ChangeInventories{Provider: p.Name, Inventories: map[string]wire.Inventory{class: inventory}}
	remove := wire.Op{RemoveProvider: &wire.RemoveProvider{Provider: p.Name, Subtree: a.IntN(2) == 0}}
	again := wire.Op{CreateProvider: &wire.CreateProvider{UUID: pick(a.Rand, []string{"", p.UUID, p.UUID}), Name: p.Name, Parent: p.Parent}}
	create := wire.Op{CreateProvider: &wire.CreateProvider{Name: name, Parent: choose(p.Name, "")}}
	move := wire.Op{MoveProvider: &wire.MoveProvider{Provider: p.Name, Parent: other.Name}}
	removeInventory := wire.Op{RemoveInventories: &wire.RemoveInventories{Provider: p.Name, Classes: []string{class}}}
	return pick(a.Rand, [][]wire.Op{
		{create}, {create}, {remove}, {remove, again}, {remove, again}, {move}, {move},
		{move, {MoveProvider: &wire.MoveProvider{Provider: p.Name, Parent: p.Parent}}},
		{{RenameProvider: &wire.RenameProvider{Provider: p.Name, Name: pick(a.Rand, []string{name, p.Name})}}},
		{{PutInventories: inventories}}, {{PutInventories: inventories}}, {removeInventory}, {removeInventory, {PutInventories: inventories}},
		{{AddTraits: traits}}, {{RemoveTraits: traits}},
		{{Cordon: &wire.CordonProvider{Provider: p.Name, Reason: choose(wire.AgentReason+"broken", "repair")}}},
		{{Uncordon: &wire.UncordonProvider{Provider: p.Name}}},
		{pick(a.Rand, []wire.Op{
			{SetTraits: traits}, {SetInventories: inventories}, {SetAggregates: &wire.ChangeAggregates{Provider: p.Name, Aggregates: []string{}}},
			{Populate: &wire.Populate{Providers: []wire.PopulateProvider{{Name: host}}}}, newSeat().Ops[0],
		})},
	})
}
