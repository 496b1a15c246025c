package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func amendmentOf(t testing.TB, who tree.UUID, a candidates.Amendment) cluster.SchedulingRequest {
	t.Helper()
	return cluster.SchedulingRequest{RequestID: newID(t), Fingerprint: fsm.RequestFingerprint{1}, Choice: candidates.Choice{
		Request: candidates.Request{Rules: candidates.OneMachine, Nested: true}, Consumers: []tree.ConsumerClaim{{Consumer: who}}, Amend: &a,
	}}
}

func oneVCPU(host string) []candidates.Part {
	return []candidates.Part{{Provider: host, Class: "VCPU", Amount: 1}}
}

func claimVCPUs(t testing.TB, who tree.UUID, host string, amount int64) fsm.Command {
	t.Helper()
	return command(t, tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: who, Allocations: []tree.AllocationOf{{Provider: tree.ByName(host), Class: "VCPU", Amount: amount}}}}})
}

// amountsOf returns what a claim has now, by the name of the provider.
func (n *testNode) amountsOf(who tree.UUID) map[string]int64 {
	n.t.Helper()
	amounts := map[string]int64{}
	if claim, ok := n.read(cluster.Linearizable, 0).Tree.FindConsumer(who); ok {
		for _, a := range claim.Allocations() {
			amounts[a.Provider.Name()] += a.Amount
		}
	}
	return amounts
}

// Concurrent additions to one claim all count, and each counts once, although responses get lost, each request is
// sent to two nodes, and the leader changes.
func TestAmendmentsApplyOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const additions = 40
		nodes, lost := startLossy(t, peer.VerbChoose)
		createHosts(t, nodes[0], 1, 1000)
		who := tree.UUID(uuid.New())
		nodes[0].propose(claimVCPUs(t, who, "host-0", 1))
		leader := leaderOf(t, nodes)
		lost.Store(10)
		var all sync.WaitGroup
		for i := range additions {
			q := amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-0")})
			for _, n := range []*testNode{nodes[i%3], nodes[(i+1)%3]} {
				all.Go(func() {
					if r := n.choose(q); r.Refused != nil {
						t.Errorf("addition %d: got %v, want success", i, r.Refused)
					}
				})
			}
			if i == additions/2 {
				handOver(leader, others(nodes, leader)[0].config.NodeID)
			}
		}
		all.Wait()
		if got := nodes[0].amountsOf(who)["host-0"]; got != 1+additions {
			t.Errorf("got %d VCPUs, want %d", got, 1+additions)
		}
		sameDigests(t, nodes)
	})
}

// A replacement that overtakes one amendment produces the generation that the next would require, if that built on the first.
func TestAmendmentsNeverUndoAReplacement(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 3, 1000)
		leader, who := leaderOf(t, nodes), tree.UUID(uuid.New())
		for round := range 30 {
			leader.propose(claimVCPUs(t, who, "host-0", 1))
			var all sync.WaitGroup
			for i := range 6 {
				if i == round%6 {
					all.Go(func() { leader.propose(claimVCPUs(t, who, "host-1", 1)) })
				} else {
					all.Go(func() { leader.choose(amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-2")})) })
				}
			}
			all.Wait()
			if got := leader.amountsOf(who); got["host-0"] != 0 || got["host-1"] != 1 {
				t.Fatalf("round %d: got %v, want host-1 in place of host-0", round, got)
			}
		}
	})
}

func TestUsersAmendmentLeavesReservationsAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 3, 2)
		blocker := nodes[0].mustProposeAs(plainUser, memberHold(t, "host-0")).Effect.Consumers[0].UUID
		who := nodes[0].mustProposeAs(plainUser, memberHold(t, "host-1")).Effect.Consumers[0].UUID
		reserved, _ := nodes[0].read(cluster.Linearizable, 0).Tree.Find(tree.ByName("host-0"))
		waiter := vcpuQuestion(t, 2, 1)
		waiter.Choice.Request.Below = reserved.UUID()
		var all sync.WaitGroup
		all.Go(func() { nodes[2].chooseUntilServed(waiter) })
		awaitWaiting(t, nodes, 1)

		asUser := cluster.WithOrigin(t.Context(), plainUser)
		for _, n := range nodes {
			move := amendmentOf(t, who, candidates.Amendment{Move: &candidates.Move{}})
			move.Choice.Request.Below = reserved.UUID()
			for _, q := range []cluster.SchedulingRequest{move, amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-0")})} {
				if r, err := n.Choose(asUser, q); !isForbidden(r, err) {
					t.Errorf("%+v on %s: got %v, %v; want forbidden", q.Choice.Amend, n.config.NodeID, r.Refused, err)
				}
			}
		}
		r, err := nodes[1].Choose(asUser, amendmentOf(t, who, candidates.Amendment{Move: &candidates.Move{}}))
		if got := fmt.Sprint(nodes[0].amountsOf(who)); err != nil || got != "map[host-2:1]" {
			t.Errorf("a move to any host: got %s, %v, %v; want host-2", got, r.Refused, err)
		}
		nodes[0].propose(command(t, tree.Release{Consumers: []tree.UUID{blocker}}))
		all.Wait()
	})
}

// The reserved hosts outnumber the attempts of an amendment, and come before the idle one.
func TestUsersMovePassesManyReservations(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const hosts = 22
		nodes := start(t, 1, nil)
		n := nodes[0]
		createHosts(t, n, hosts, 2)
		who := n.mustProposeAs(plainUser, memberHold(t, "host-0")).Effect.Consumers[0].UUID
		var blockers []tree.UUID
		var all sync.WaitGroup
		for i := 1; i < hosts-1; i++ {
			name := fmt.Sprint("host-", i)
			blockers = append(blockers, n.mustProposeAs(plainUser, memberHold(t, name)).Effect.Consumers[0].UUID)
			reserved, _ := n.read(cluster.Linearizable, 0).Tree.Find(tree.ByName(name))
			waiter := vcpuQuestion(t, 2, 1)
			waiter.Choice.Request.Below = reserved.UUID()
			all.Go(func() { n.chooseUntilServed(waiter) })
			awaitWaiting(t, nodes, i)
		}
		move := amendmentOf(t, who, candidates.Amendment{Move: &candidates.Move{}})
		claim, _ := n.read(cluster.Linearizable, 0).Tree.FindConsumer(who)
		move.Choice.Preconditions = []tree.Precondition{{Kind: tree.ConsumerGeneration, Consumer: who, Value: claim.Generation()}}
		r, err := n.Choose(cluster.WithOrigin(t.Context(), plainUser), move)
		if got, want := fmt.Sprint(n.amountsOf(who)), fmt.Sprintf("map[host-%d:1]", hosts-1); err != nil || got != want {
			t.Errorf("got %s, %v, %v; want %s", got, r.Refused, err, want)
		}
		n.propose(command(t, tree.Release{Consumers: blockers}))
		all.Wait()
	})
}

// A reservation keeps an amount of a pool, and no particular id.
func TestUserGetsNamedIDBesideAReservation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 1, nil)
		createHosts(t, nodes[0], 1, 2)
		ranges, _ := idset.ParseRanges("10.0.0.1-10.0.0.3")
		addresses := tree.InventoryOf{Class: "IPV4_ADDRESS", Inventory: vcpu(3)[0].Inventory, IDs: ranges}
		nodes[0].propose(command(t, tree.PutInventories{Provider: tree.ByName("host-0"), Inventories: []tree.InventoryOf{addresses}}))
		who := nodes[0].mustProposeAs(plainUser, memberHold(t, "host-0")).Effect.Consumers[0].UUID
		oneAddress := candidates.Resource{Class: "IPV4_ADDRESS", Amount: 1}
		waiter := vcpuQuestion(t, 2, 1)
		waiter.Choice.Request.Groups[0].Resources = append(waiter.Choice.Request.Groups[0].Resources, oneAddress)
		var all sync.WaitGroup
		all.Go(func() { nodes[0].chooseUntilServed(waiter) })
		awaitWaiting(t, nodes, 1)

		naming := func(q cluster.SchedulingRequest, n int64) cluster.SchedulingRequest {
			first, _ := ranges.At(0) // the next in rotation
			q.Choice.Request.Rules = candidates.OneMachine
			q.Choice.Request.Groups = []candidates.Group{{Resources: []candidates.Resource{oneAddress}, IDs: map[string][]idset.ID{"IPV4_ADDRESS": {first.Add(n)}}}}
			return q
		}
		asUser := cluster.WithOrigin(t.Context(), plainUser)
		if r, waiting, err := nodes[0].ChooseOrWait(asUser, naming(memberQuestion(t), 0), cluster.WaitOptions{}); err != nil || waiting != nil || r.Refused != nil {
			t.Errorf("a new claim: got %v, %+v, %v; want success", r.Refused, waiting, err)
		}
		if r, err := nodes[0].Choose(asUser, naming(amendmentOf(t, who, candidates.Amendment{}), 1)); err != nil || r.Refused != nil {
			t.Errorf("an amendment: got %v, %v; want success", r.Refused, err)
		}
		if r, err := nodes[0].Choose(asUser, naming(amendmentOf(t, who, candidates.Amendment{}), 2)); !isForbidden(r, err) {
			t.Errorf("the last address: got %v, %v; want forbidden", r.Refused, err)
		}
		nodes[0].propose(command(t, tree.Release{Consumers: []tree.UUID{who}}))
		all.Wait()
	})
}

func TestAmendmentWhileMemoryIsFull(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var percent atomic.Int32
		nodes := start(t, 1, func(c *cluster.Config) { c.LowMemoryPercent = func() int { return int(percent.Load()) } })
		createHosts(t, nodes[0], 3, 8)
		who := tree.UUID(uuid.New())
		nodes[0].propose(claimVCPUs(t, who, "host-0", 1))
		nodes[0].choose(amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-1")}))
		percent.Store(70)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := nodes[0].Choose(ctx, amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-2")})); errs.CodeIn(err) != errs.MemoryFull {
			t.Errorf("an addition: got %v, want memory_full", err)
		}
		if r, err := nodes[0].Choose(ctx, amendmentOf(t, who, candidates.Amendment{Drop: oneVCPU("host-1")})); err != nil || r.Refused != nil {
			t.Errorf("a drop: got %v, %v; want success", r.Refused, err)
		}
	})
}

// unknownAmendNetwork simulates a leader that does not know the key of an amendment.
type unknownAmendNetwork struct{ peer.Network }

func (o unknownAmendNetwork) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	if verb == peer.VerbChoose {
		body = bytes.Replace(body, []byte(`"Amend":`), []byte(`"Unknown":`), 1)
	}
	return o.Network.Call(ctx, addr, verb, body)
}

// An older leader must not take an amendment for a new claim.
func TestAmendmentUnsupportedByLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startWithNetwork(t, func(n peer.Network) peer.Network { return unknownAmendNetwork{n} })
		createHosts(t, nodes[0], 1, 4)
		who := tree.UUID(uuid.New())
		nodes[0].propose(claimVCPUs(t, who, "host-0", 1))
		_, err := others(nodes, leaderOf(t, nodes))[0].Choose(t.Context(), amendmentOf(t, who, candidates.Amendment{Add: oneVCPU("host-0")}))
		expectCode(t, err, cluster.CodeNotReady)
	})
}
