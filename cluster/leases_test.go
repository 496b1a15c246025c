package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
)

// Renewals, heartbeats and reports go through all parts of real nodes: the supervisor, a follower and the leader.
func TestLeasesAndHeartbeatsReachTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startSupervised(t, 3, nil)
		leader := leaderAmong(t, nodes)
		followers := without(nodes, leader)
		first := &testNode{t: t, Node: followers[0].Node()}
		live, dead := id(1), id(2)
		first.propose(command(t,
			tree.CreateProvider{UUID: live, Name: "live"}, tree.CreateProvider{UUID: dead, Name: "dead"},
			tree.SetInventories{Provider: tree.ByUUID(live), Inventories: vcpu(3)},
		))
		renewed, misnamed, silent := id(3), id(4), id(5)
		for _, consumer := range []tree.UUID{renewed, misnamed, silent} {
			claim := tree.ConsumerClaim{Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(live), Class: "VCPU", Amount: 1}}}
			first.propose(command(t, tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: consumer, Lease: 5}))
		}
		holder := first.read(cluster.Linearizable, 0).Tree.HolderOf(renewed)
		leases := []cluster.Lease{{Consumer: renewed, Holder: holder}, {Consumer: misnamed, Holder: holder}}

		beats := []cluster.Beat{{Provider: live, Every: 1}, {Provider: dead, Every: 1}}
		for i := range 5 {
			n := followers[i%2]
			if got, err := n.Renew(t.Context(), leases); err != nil || !slices.Equal(got.Gone, []tree.UUID{misnamed}) {
				t.Fatalf("Renew() = %+v, %v; want only the other holder's claim gone", got, err)
			}
			for _, beat := range beats {
				if err := n.Beat(t.Context(), beat); err != nil {
					t.Fatal(err)
				}
			}
			beats = beats[:1]
			time.Sleep(2 * time.Second)
		}
		state := first.read(cluster.Linearizable, 0).Tree
		for consumer, want := range map[tree.UUID]bool{renewed: true, misnamed: false, silent: false} {
			if _, got := state.FindConsumer(consumer); got != want {
				t.Errorf("consumer %s has a claim: %t, want %t", consumer, got, want)
			}
		}
		for host, want := range map[tree.UUID]bool{live: false, dead: true} {
			if p, _ := state.Find(tree.ByUUID(host)); state.Service().IsOut(p) != want {
				t.Errorf("the host %s is out of service: %t, want %t", p.Name(), !want, want)
			}
		}

		if _, err := followers[0].Live(t.Context(), cluster.LiveRequest{Stop: &cluster.JobStop{Consumer: renewed, PID: 7}}); err != nil {
			t.Fatal(err)
		}
		if got, err := followers[1].Live(t.Context(), cluster.LiveRequest{StopsOf: renewed}); err != nil || len(got.Stops) != 1 {
			t.Errorf("Live() = %+v, %v; want the report that the other follower has got", got, err)
		}

		// The leader has not noticed yet that it is cut off. Its successor could give the claim away.
		addrs := []string{leader.addr, followers[0].addr, followers[1].addr}
		simulationOf(t).SetPartitions(addrs, func(from, to string) bool { return from == leader.addr || to == leader.addr })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got, err := leader.Renew(ctx, leases); err == nil {
			t.Errorf("a leader without a majority has confirmed a renewal with %+v, want an error", got)
		}
	})
}

// The founding users stay in the node's configuration, which must not let a removed user in again.
func TestRemovedFoundingUserStaysRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := start(t, 1, func(c *cluster.Config) {
			c.FoundingUsers = []tree.AddUser{
				{Name: "ann", Project: "lab", Roles: []string{"admin"}, Token: "default", Hash: tree.TokenHash{1}},
				{Name: "bob", Project: "lab", Roles: []string{"admin"}, Token: "default", Hash: tree.TokenHash{2}},
			}
		})[0]
		wantUsers := func(when string, want ...string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			var got []string
			for u := range n.read(cluster.Linearizable, 0).Tree.Users() {
				got = append(got, u.Name)
			}
			if !slices.Equal(got, want) || !n.HasStoredUsers() {
				t.Fatalf("%s: got the users %q, and HasStoredUsers() = %t; want %q and true", when, got, n.HasStoredUsers(), want)
			}
		}
		wantUsers("after the first start", "ann", "bob")
		n.propose(command(t, tree.RemoveUser{Name: "ann"}))
		n.reopen()
		n.awaitReady()
		wantUsers("after a restart", "bob")
	})
}
