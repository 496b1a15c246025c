package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// startWithLastingLeader starts three nodes, and waits until a leader with a long lease serves its queue.
func startWithLastingLeader(t *testing.T) (nodes []*testNode, leader *testNode) {
	t.Helper()
	nodes = start(t, 3, nil)
	leader = nodes[0]
	leader.leadWithLongLease()
	awaitQueue(t, nodes)
	return nodes, leader
}

// awaitQueue waits until the leader no longer waits for the clients of its predecessor.
func awaitQueue(t *testing.T, nodes []*testNode) {
	t.Helper()
	leader := leaderOf(t, nodes)
	await(t, "the queue is rebuilt", func(ctx context.Context) error {
		resp, err := leader.Live(ctx, cluster.LiveRequest{QueueLimit: 1})
		if err == nil && resp.Incomplete {
			return fmt.Errorf("%s still waits for clients", leader.config.NodeID)
		}
		return err
	})
}

// keepWaiting queues a claim for two VCPUs, and polls for it until the test ends.
func keepWaiting(t *testing.T, n *testNode) {
	t.Helper()
	var poller sync.WaitGroup
	t.Cleanup(poller.Wait)
	poller.Go(func() {
		q, turn := vcpuQuestion(t, 2, 1), cluster.WaitOptions{For: time.Hour}
		for {
			_, waiting, _ := n.ChooseOrWait(t.Context(), q, turn)
			if waiting == nil {
				return
			}
			turn.Ticket, q.RequestID = waiting.Ticket, newID(t)
		}
	})
	awaitWaiting(t, []*testNode{n}, 1)
}

// reserveHost makes the leader's queue reserve host-0, which must have two VCPUs.
func reserveHost(t *testing.T, leader *testNode) {
	t.Helper()
	leader.mustProposeAs(member, memberHold(t, "host-0"))
	keepWaiting(t, leader)
}

// A leader that has been replaced rejects nothing from its old state.
func TestDeposedLeaderRejectsNothingFromItsQueue(t *testing.T) {
	// A request is made anew for each call. It returns an error only if it has got no decision.
	type request func(ctx context.Context, n *testNode) (rejected bool, err error)
	// A scene makes the leader reject the request. After change has run at the next leader, the request is valid.
	type scene func(t *testing.T, leader *testNode) (_ request, change func(successor *testNode))

	apply := func(ops ...tree.Op) func(*testNode) {
		return func(n *testNode) { n.propose(command(n.t, ops...)) }
	}
	grow := apply(tree.SetInventories{Provider: tree.ByName("host-0"), Inventories: vcpu(100)})
	setLimit := func(amount int64) func(*testNode) {
		return apply(tree.SetUserLimit{User: plainUser.User, Class: "VCPU", Amount: amount})
	}
	search := func(t *testing.T, class string, amount int64, wait time.Duration) request {
		return func(ctx context.Context, n *testNode) (bool, error) {
			q := memberQuestion(t)
			q.Choice.Request.Rules = candidates.OneMachine
			q.Choice.Request.Groups[0].Resources[0] = candidates.Resource{Class: class, Amount: amount}
			result, _, err := n.ChooseOrWait(cluster.WithOrigin(ctx, plainUser), q, cluster.WaitOptions{For: wait})
			return result.Refused != nil, err
		}
	}
	propose := func(from cluster.Origin, ops ...tree.Op) request {
		return func(ctx context.Context, n *testNode) (bool, error) {
			result, err := n.Propose(cluster.WithOrigin(ctx, from), command(n.t, ops...))
			return result.Refused != nil, err
		}
	}
	leasedClaim := func() (tree.UUID, []tree.Op) {
		consumer := tree.UUID(uuid.New())
		claim := tree.ConsumerClaim{Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByName("host-0"), Class: "VCPU", Amount: 1}}}
		claim.Project, claim.User = plainUser.Project, plainUser.User
		return consumer, []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: consumer, Lease: 600}}
	}

	for name, prepare := range map[string]scene{
		"claim without a wait": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			// The queue rejects such a claim at once only if it is for things.
			const class = "IPV4_ADDRESS"
			addresses := vcpu(1)
			addresses[0].Class = class
			apply(tree.CreateProvider{UUID: tree.UUID(uuid.New()), Name: "subnet"}, tree.SetInventories{Provider: tree.ByName("subnet"), Inventories: addresses})(leader)
			holder := vcpuQuestion(t, 1, 1)
			holder.Choice.Request.Groups[0].Resources[0].Class = class
			leader.choose(holder)
			return search(t, class, 1, 0), apply(tree.Release{Consumers: []tree.UUID{holder.Choice.Consumers[0].Consumer}})
		},
		"wait for more than exists": func(t *testing.T, _ *testNode) (request, func(*testNode)) {
			return search(t, "VCPU", 3, time.Hour), grow
		},
		"wait beyond a limit": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			setLimit(1)(leader)
			return search(t, "VCPU", 2, time.Hour), setLimit(2)
		},
		"claim of a reserved provider": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			reserveHost(t, leader)
			_, ops := leasedClaim()
			return propose(plainUser, ops...), grow
		},
		"resumption on a reserved provider": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			consumer := expiredClaims(t, []*testNode{leader}, 1)[0]
			reserveHost(t, leader)
			return propose(plainUser, tree.Resume{Consumer: consumer}), grow
		},
		"member's resumption beyond a limit": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			consumer := expiredClaims(t, []*testNode{leader}, 1)[0]
			setLimit(0)(leader)
			return propose(member, tree.Resume{Consumer: consumer}), setLimit(1)
		},
		"extension of a backfilled claim": func(t *testing.T, leader *testNode) (request, func(*testNode)) {
			consumer, ops := leasedClaim()
			apply(ops[0], tree.SetHold{Consumer: consumer, For: 30 * time.Second.Microseconds(), Lease: 600},
				tree.SetHoldTerms{Consumer: consumer, Backfill: true})(leader)
			reserveHost(t, leader)
			return propose(plainUser, tree.SetHold{Consumer: consumer, For: time.Hour.Microseconds(), Lease: 600}), grow
		},
		"giving back a new claim": func(*testing.T, *testNode) (request, func(*testNode)) {
			consumer, ops := leasedClaim()
			return func(ctx context.Context, n *testNode) (bool, error) {
				_, err := n.Live(ctx, cluster.LiveRequest{Refusal: &cluster.Refusal{Consumer: consumer}})
				if errs.CodeIn(err) == errs.Forbidden {
					return true, nil
				}
				return false, err
			}, apply(ops...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes, old := startWithLastingLeader(t)
				createHosts(t, old, 1, 2)
				request, change := prepare(t, old)
				send := func(n *testNode) (rejected bool, err error) {
					ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
					defer cancel()
					return request(ctx, n)
				}
				if rejected, err := send(old); !rejected {
					t.Fatalf("before the change: got no rejection and the error %v, want a rejection", err)
				}

				isolate(t, nodes, old.addr)
				successor := leaderOf(t, others(nodes, old))
				change(successor)
				if got := old.Status().State; got != "leader" {
					t.Fatalf("the isolated node is a %s, want it to count itself the leader still", got)
				}
				rejected, err := send(old)
				if code := errs.CodeIn(err); code != errs.Deadline && code != errs.NoLeader {
					t.Errorf("at the deposed leader: got rejected=%t and the error %v, want an error that invites a retry", rejected, err)
				}

				isolate(t, nodes)
				awaitQueue(t, nodes)
				if rejected, err := send(old); rejected || err != nil {
					t.Errorf("the retry: got rejected=%t and the error %v, want success", rejected, err)
				}
			})
		})
	}
}

// A client whose rejection was not confirmed has not learned of it, so it waits on, and must keep its rank.
func TestUnconfirmedRejectionKeepsThePlace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, leader := startWithLastingLeader(t)
		createHosts(t, leader, 1, 2)
		leader.choose(vcpuQuestion(t, 2, 1))
		poll := func(q cluster.SchedulingRequest, ticket string) (*cluster.Waiting, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			q.RequestID = newID(t)
			_, waiting, err := leader.ChooseOrWait(ctx, q, cluster.WaitOptions{Ticket: ticket, For: time.Hour})
			return waiting, err
		}
		mustWait := func(q cluster.SchedulingRequest, ticket string, wantAhead int) string {
			t.Helper()
			waiting, err := poll(q, ticket)
			if waiting == nil || waiting.Ahead != wantAhead {
				t.Fatalf("got %+v and the error %v, want a wait with %d claims ahead", waiting, err, wantAhead)
			}
			return waiting.Ticket
		}
		first := memberQuestion(t)
		first.Choice.Request.Groups[0].Resources[0].Amount = 2
		ticket := mustWait(first, "", 0)
		mustWait(vcpuQuestion(t, 2, 1), "", 1)

		leader.propose(command(t, tree.SetUserLimit{User: member.User, Class: "VCPU", Amount: 1}))
		leader.net.cut.Store(true)
		if waiting, err := poll(first, ticket); errs.CodeIn(err) != errs.Deadline {
			t.Fatalf("without a majority: got %+v and the error %v, want the code %s", waiting, err, errs.Deadline)
		}
		if got := leader.Stats().Waiting; got != 1 {
			t.Fatalf("%d claims wait, want 1 after the queue has rejected the other", got)
		}
		leader.net.cut.Store(false)
		leader.propose(command(t, tree.SetUserLimit{User: member.User, Class: "VCPU", Amount: 2}))
		mustWait(first, ticket, 0)
	})
}

// The commands of a batch are checked in turn. If each waited for its confirmation, it would delay all later ones.
func TestRejectionsOfABatchShareAConfirmation(t *testing.T) {
	const commands, lag = 32, 20 * time.Millisecond
	for name, at := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes, leader := startWithLastingLeader(t)
				createHosts(t, leader, 1, 2)
				reserveHost(t, leader)
				for _, n := range others(nodes, leader) {
					simulationOf(t).SetLag(n.addr, lag)
				}
				start := time.Now()
				var proposals []cluster.Proposal
				for range commands {
					proposals = append(proposals, nodes[at].StartProposal(cluster.WithOrigin(t.Context(), plainUser), memberHold(t, "host-0")))
				}
				for _, p := range proposals {
					if result, err := p.Result(); !isForbidden(result, err) {
						t.Errorf("got the rejection %v and the error %v, want the code forbidden", result.Refused, err)
					}
				}
				if got, limit := time.Since(start), 8*lag; got > limit {
					t.Errorf("%d rejections took %v of virtual time, want at most %v", commands, got, limit)
				}
			})
		})
	}
}
