package cluster_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A user's amendments are searched side by side on the committed state, where all of them see the same free host.
func TestUsersSimultaneousMovesStaySpread(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const replicas = 4
		nodes := start(t, 3, nil)
		createHosts(t, nodes[0], 2*replicas, 100)
		marks := []tree.Op{tree.CreateTrait{Trait: "CUSTOM_HOST"}}
		for i := range 2 * replicas {
			marks = append(marks, tree.ChangeTraits{Provider: tree.ByName(fmt.Sprint("host-", i)), Traits: []string{"CUSTOM_HOST"}})
		}
		nodes[0].propose(command(t, marks...))
		q := vcpuQuestion(t, 1, replicas)
		q.Choice.Level, q.Choice.For = "host", time.Hour.Microseconds()
		for i := range q.Choice.Consumers {
			q.Choice.Consumers[i].Project, q.Choice.Consumers[i].User = member.Project, member.User
		}
		if r := nodes[0].choose(q); r.Refused != nil {
			t.Fatal(r.Refused)
		}
		asUser := cluster.WithOrigin(t.Context(), plainUser)
		for round := range 5 {
			var all sync.WaitGroup
			for i, claim := range q.Choice.Consumers {
				all.Go(func() {
					r, err := nodes[i%3].Choose(asUser, amendmentOf(t, claim.Consumer, candidates.Amendment{Move: &candidates.Move{}}))
					if err != nil || r.Refused != nil {
						t.Errorf("round %d, move %d: got %v, %v; want success", round, i, r.Refused, err)
					}
				})
			}
			all.Wait()
			perHost := map[string]int64{}
			for _, claim := range q.Choice.Consumers {
				for host, amount := range nodes[0].amountsOf(claim.Consumer) {
					perHost[host] += amount
				}
			}
			if len(perHost) != replicas {
				t.Fatalf("round %d: got the replicas %v, want one on each of %d hosts", round, perHost, replicas)
			}
		}
	})
}

// The largest set, with nearly the largest conditions, must fit into one command. So must the move of one of its claims,
// which has a precondition for each other.
func TestLargeConditionsFitIntoACommand(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := start(t, 1, nil)[0]
		createHosts(t, n, 2, candidates.ConsumersMax)
		mark := func(host string) tree.Op {
			return tree.ChangeTraits{Provider: tree.ByName(host), Traits: []string{"CUSTOM_HOST"}}
		}
		n.propose(command(t, tree.CreateTrait{Trait: "CUSTOM_HOST"}, mark("host-0"), mark("host-1")))
		q := vcpuQuestion(t, 1, candidates.ConsumersMax)
		name := strings.Repeat("x", 1900)
		q.Choice.Level, q.Choice.Request.Groups[0].Suffix = "host", name
		if r := n.choose(q); r.Refused != nil {
			t.Fatal(r.Refused)
		}
		who := q.Choice.Consumers[0].Consumer
		move := amendmentOf(t, who, candidates.Amendment{Move: &candidates.Move{}})
		for host := range n.amountsOf(q.Choice.Consumers[1].Consumer) {
			target, _ := n.read(cluster.Linearizable, 0).Tree.Find(tree.ByName(host))
			move.Choice.Request.Below = target.UUID()
		}
		if r := n.choose(move); r.Refused != nil {
			t.Fatal(r.Refused)
		}
		claim, _ := n.read(cluster.Linearizable, 0).Tree.FindConsumer(who)
		if got := claim.Conditions(0); !strings.Contains(got, name) {
			t.Errorf("got the conditions %.100q, want the group's name among them", got)
		}
	})
}
