package cluster_test

import (
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

var otherUser = cluster.Origin{User: "mallory", Project: member.Project, Roles: []string{"user"}, Action: tree.WriteOwnClaims}

// claimOfJob returns a user's claim of one VCPU for the job with the ID.
func claimOfJob(user cluster.Origin, id, host string) tree.ConsumerClaim {
	consumer, _ := tree.ParseUUID(jobid.Consumer(id, user.User))
	return tree.ConsumerClaim{
		Consumer: consumer, Project: user.Project, User: user.User,
		Allocations: []tree.AllocationOf{{Provider: tree.ByName(host), Class: "VCPU", Amount: 1}},
	}
}

// usesOfJobID returns the transactions by which a user can use the ID of a job.
func usesOfJobID(user cluster.Origin, id string) map[string][]tree.Op {
	claim := claimOfJob(user, id, "spare")
	spec := tree.JobSpec{ID: tree.JobOf(claim.Consumer)}
	return map[string][]tree.Op{
		"claim":  {tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: claim.Consumer, For: time.Hour.Microseconds()}},
		"submit": {tree.SubmitJob{Job: spec}},
		"end":    {tree.EndJob{Job: spec, Consumer: claim.Consumer, State: tree.JobDone}},
	}
}

// The ID of a job without a record is its owner's, while the job waits and while it runs.
func TestJobIDIsItsOwners(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const running, waiting, unused = "0000000a", "0000000b", "0000000c"
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 1, 2)
		whole := claimOfJob(plainUser, running, "host-0")
		whole.Allocations[0].Amount = 2
		nodes[0].mustProposeAs(plainUser, command(t, tree.Claim{Consumers: []tree.ConsumerClaim{whole}}, tree.SetHold{Consumer: whole.Consumer, For: time.Hour.Microseconds()}))

		q := vcpuQuestion(t, 2, 1)
		q.Choice.Consumers[0] = claimOfJob(plainUser, waiting, "")
		q.Choice.Consumers[0].Allocations = nil
		var waiter sync.WaitGroup
		waiter.Go(func() { nodes[1].chooseUntilServed(q) })
		awaitWaiting(t, nodes, 1)

		wantForbidden := func(id string, uses ...string) {
			t.Helper()
			for _, n := range nodes {
				for _, use := range uses {
					r, err := n.proposeAs(otherUser, command(t, usesOfJobID(otherUser, id)[use]...))
					if !isForbidden(r, err) {
						t.Errorf("%s of job %s on %s: got %v, %v, want forbidden", use, id, n.config.NodeID, r.Refused, err)
					}
				}
			}
		}
		wantForbidden(running, "claim", "submit", "end")
		wantForbidden(waiting, "claim", "submit", "end")
		nodes[2].mustProposeAs(otherUser, command(t, usesOfJobID(otherUser, unused)["submit"]...))

		end := tree.EndJob{Job: tree.JobSpec{ID: tree.JobOf(whole.Consumer)}, Consumer: whole.Consumer, State: tree.JobDone}
		nodes[2].mustProposeAs(plainUser, command(t, end, tree.Release{Consumers: []tree.UUID{whole.Consumer}}))
		waiter.Wait()

		// A new leader knows the running jobs at once.
		leader := leaderOf(t, nodes)
		leader.Close()
		nodes = others(nodes, leader)
		leaderOf(t, nodes)
		wantForbidden(waiting, "submit", "end")
	})
}

// A waiting job keeps its ID if its token file gets the token of another user. Its ticket shows that it is the same job.
func TestWaitingJobMayChangeItsUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 1, 1)
		nodes[0].choose(vcpuQuestion(t, 1, 1))
		poll := func(user cluster.Origin, ticket string) (*cluster.Waiting, error) {
			q := vcpuQuestion(t, 1, 1)
			q.Choice.Consumers[0] = claimOfJob(user, "0000000a", "")
			q.Choice.Consumers[0].Allocations = nil
			q.Choice.For = time.Hour.Microseconds()
			_, waiting, err := nodes[1].ChooseOrWait(cluster.WithOrigin(t.Context(), user), q, cluster.WaitOptions{Ticket: ticket, For: time.Hour})
			return waiting, err
		}
		mustWait := func(user cluster.Origin, ticket string) string {
			t.Helper()
			waiting, err := poll(user, ticket)
			if waiting == nil {
				t.Fatalf("%s got the error %v, want to wait", user.User, err)
			}
			return waiting.Ticket
		}

		ticket := mustWait(plainUser, mustWait(plainUser, ""))
		if waiting, err := poll(otherUser, ""); !isForbidden(fsm.Result{}, err) {
			t.Errorf("another user without the ticket got %+v and the error %v, want forbidden", waiting, err)
		}
		mustWait(otherUser, mustWait(otherUser, ticket))
	})
}
