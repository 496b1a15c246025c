package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// expiredClaims makes claims of plainUser for one VCPU of host-0, and lets their leases run out.
func expiredClaims(t *testing.T, nodes []*testNode, count int) (consumers []tree.UUID) {
	t.Helper()
	for range count {
		consumer := tree.UUID(uuid.New())
		claim := tree.ConsumerClaim{Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByName("host-0"), Class: "VCPU", Amount: 1}}}
		claim.Project, claim.User = plainUser.Project, plainUser.User
		nodes[0].mustProposeAs(plainUser, command(t,
			tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: consumer, Lease: 5},
			tree.SetDetails{Consumer: consumer, PID: jobPID}))
		consumers = append(consumers, consumer)
	}
	await(t, "the leases have run out", func(ctx context.Context) error {
		view, err := nodes[0].Read(ctx, cluster.Stale, 0)
		if err != nil {
			return err
		}
		if n := view.Tree.NumExpiredClaims(); n != count {
			return fmt.Errorf("%d of %d have", n, count)
		}
		return nil
	})
	return consumers
}

const jobPID = 4711

func TestUnreportedJobResumesItsIDsInACordonedPool(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 1, 2)
		numbered := tree.InventoryOf{Class: "VCPU", Total: 2, MinUnit: 1, MaxUnit: 2, StepSize: 1, Ratio: tree.One, IDs: idset.Ranges(idset.ListOf([]idset.ID{{}, {Lo: 1}}))}
		nodes[0].propose(command(t, tree.SetInventories{Provider: tree.ByName("host-0"), Inventories: []tree.InventoryOf{numbered}}))
		consumer := expiredClaims(t, nodes, 1)[0]
		nodes[0].propose(command(t, tree.CordonProvider{Provider: tree.ByName("host-0")}))
		nodes[1].mustProposeAs(plainUser, command(t, tree.Resume{Consumer: consumer}))
	})
}

// Without an agent's report, a resumption meets the obstacles of a new claim on every node. With one, it passes them.
func TestOnlyReportedJobResumesPastObstacles(t *testing.T) {
	keepsJobs := plainUser
	keepsJobs.Action = tree.WriteOwnJobs
	type obstacle func(t *testing.T, nodes []*testNode) (remove func())
	propose := func(op tree.Op) obstacle {
		return func(t *testing.T, nodes []*testNode) func() {
			nodes[0].propose(command(t, op))
			return func() {}
		}
	}
	userLimit := propose(tree.SetUserLimit{User: plainUser.User, Class: "VCPU", Amount: 0})
	cordon := propose(tree.CordonProvider{Provider: tree.ByName("host-0")})
	reservation := func(t *testing.T, nodes []*testNode) func() {
		running := nodes[0].mustProposeAs(member, memberHold(t, "host-0")).Effect.Consumers[0].UUID
		var waiter sync.WaitGroup
		waiter.Go(func() { nodes[2].chooseUntilServed(vcpuQuestion(t, 2, 1)) })
		awaitWaiting(t, nodes, 1)
		return func() {
			nodes[0].propose(command(t, tree.Release{Consumers: []tree.UUID{running}}))
			waiter.Wait() // until the resumed lease has run out again
		}
	}
	for name, c := range map[string]struct {
		from     cluster.Origin
		obstacle obstacle
		want     tree.Code // without a report
	}{
		"within a limit":          {plainUser, propose(tree.SetUserLimit{User: plainUser.User, Class: "VCPU", Amount: 1}), 0},
		"a user's limit":          {plainUser, userLimit, tree.CodeLimitExceeded},
		"a cordon":                {plainUser, cordon, tree.CodeForbidden},
		"an agent's cordon":       {plainUser, propose(tree.CordonProvider{Provider: tree.ByName("host-0"), Reason: tree.AgentReason + "in use"}), 0},
		"a reservation":           {plainUser, reservation, tree.CodeForbidden},
		"member, limit":           {member, userLimit, tree.CodeLimitExceeded},
		"member, reservation":     {member, reservation, 0},
		"lost role, cordon":       {keepsJobs, cordon, tree.CodeForbidden},
		"lost role, reservation":  {keepsJobs, reservation, tree.CodeForbidden},
		"administrator, a cordon": {operator, cordon, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := start(t, 3, nil)
				createHosts(t, nodes[0], 1, 2)
				consumer := expiredClaims(t, nodes, 1)[0]
				defer c.obstacle(t, nodes)()
				if c.want != 0 {
					for _, n := range nodes {
						r, err := n.proposeAs(c.from, command(t, tree.Resume{Consumer: consumer}))
						if err != nil || r.Refused == nil || r.Refused.Code != c.want {
							t.Fatalf("%s: got the rejection %v and the error %v, want the code %v", n.config.NodeID, r.Refused, err, c.want)
						}
						if c.want == tree.CodeForbidden && r.Refused.Consumer != "" {
							t.Errorf("%s: the rejection names a consumer, so the API would hide its reason", n.config.NodeID)
						}
					}
					nodes[0].propose(command(t, tree.SetUnclaimed{Host: tree.ByName("host-0"), Uses: []tree.UnclaimedUse{{Job: true, PID: jobPID}}}))
				}
				resume := command(t, tree.Resume{Consumer: consumer})
				nodes[1].mustProposeAs(c.from, resume)
				if r := nodes[2].mustProposeAs(c.from, resume); !r.Replayed {
					t.Error("the retry was executed")
				}
				sameDigests(t, nodes)
			})
		})
	}
}

func TestSimultaneousResumptionsShareALimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const claims, limit = 12, 2
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 1, claims)
		consumers := expiredClaims(t, nodes, claims)
		nodes[0].propose(command(t, tree.SetUserLimit{User: plainUser.User, Class: "VCPU", Amount: limit}))
		var all sync.WaitGroup
		var resumed atomic.Int64
		for i, consumer := range consumers {
			all.Go(func() {
				if r, err := nodes[i%3].proposeAs(plainUser, command(t, tree.Resume{Consumer: consumer})); err == nil && r.Refused == nil {
					resumed.Add(1)
				}
			})
		}
		all.Wait()
		if got := resumed.Load(); got != limit {
			t.Errorf("%d claims were resumed, want %d", got, limit)
		}
	})
}
