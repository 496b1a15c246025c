package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/slowtest"
)

// scalingGroup is a cluster whose machines come and go. Every new one has a new name.
type scalingGroup struct {
	t       *testing.T
	dir     string
	network *network
	random  *rand.Rand
	level   int
	nodes   []*soloNode // including those that are down
	written []string    // names of the providers whose creation was acknowledged
}

// runScalingGroup starts a cluster of the given size and log level, and calls f in virtual time.
func runScalingGroup(t *testing.T, seed uint64, size, level int, f func(g *scalingGroup)) {
	slowtest.Skip(t)
	t.Parallel()
	dir := dataDir(t)
	synctest.Test(t, func(t *testing.T) {
		g := &scalingGroup{t: t, dir: dir, network: newNetwork(seed), level: level, random: rand.New(rand.NewPCG(seed, 46))} //nolint:gosec // reproducible
		defer func() {
			for _, n := range g.nodes {
				n.close()
			}
			time.Sleep(waitTimeout) // let pending operations finish
		}()
		for range size {
			g.add().config.BootstrapExpect = size
		}
		for _, n := range g.nodes {
			n.config.Join = g.addresses()
			n.open()
		}
		g.write()
		f(g)
	})
}

// add configures a new node without starting it.
func (g *scalingGroup) add() *soloNode {
	id := fmt.Sprintf("n%d", len(g.nodes)+1)
	n := &soloNode{t: g.t, network: g.network, config: cluster.Config{
		NodeID: id, DataDir: filepath.Join(g.dir, id), Version: "simulated", RaftLog: logstore.EngineBolt, DiskReserve: 1, Level: g.level,
		LookUpHost: func(_ context.Context, host string) ([]string, error) { return []string{host}, nil },
	}}
	for _, other := range g.running() {
		n.config.Join = append(n.config.Join, other.addr())
	}
	g.nodes = append(g.nodes, n)
	return n
}

func (g *scalingGroup) addresses() (all []string) {
	for _, n := range g.nodes {
		all = append(all, n.addr())
	}
	return all
}

func (g *scalingGroup) running() []*soloNode {
	return slices.DeleteFunc(slices.Clone(g.nodes), func(n *soloNode) bool { return n.node == nil })
}

// write waits until a write is acknowledged, and checks that no earlier one is lost.
func (g *scalingGroup) write() {
	g.t.Helper()
	n := g.running()[0]
	eventually(g.t, "a write is acknowledged", func(ctx context.Context) error {
		name := requestID(g.random).String()
		if !n.createProvider(g.random, name) {
			return fmt.Errorf("%s: %+v", n.config.NodeID, n.node.Status())
		}
		g.written = append(g.written, name)
		view, err := n.node.Read(ctx, cluster.Linearizable, 0)
		if err != nil {
			return err
		}
		for _, name := range g.written {
			if _, found := view.Tree.Find(tree.ByName(name)); !found {
				g.t.Errorf("provider %s is lost", name)
			}
		}
		return nil
	})
}

// awaitRoles waits until all running nodes see the given members. Non-voters are in parentheses.
func (g *scalingGroup) awaitRoles(want string) {
	g.t.Helper()
	eventually(g.t, "the members are "+want, func(ctx context.Context) error {
		for _, n := range g.running() {
			members, err := n.node.Members(ctx)
			if err != nil {
				return err
			}
			var roles []string
			for _, m := range members {
				roles = append(roles, memberLabel(m.NodeID, m.Voter))
			}
			if got := strings.Join(roles, " "); got != want {
				return fmt.Errorf("%s sees %s", n.config.NodeID, got)
			}
		}
		return nil
	})
}

func memberLabel(id string, voter bool) string {
	if voter {
		return id
	}
	return "(" + id + ")"
}

// shutDownFor stops all nodes for d, which takes no CPU time, and then lets them run for six minutes.
func (g *scalingGroup) shutDownFor(d time.Duration) {
	nodes := g.running()
	for _, n := range nodes {
		n.close()
	}
	time.Sleep(d)
	for _, n := range nodes {
		n.open()
	}
	g.write()
	time.Sleep(6 * time.Minute)
}

// Random machines, including leaders, are replaced with and without a pause, while messages are delayed
// and leadership moves. The number of voters stays the same, also at the log level of the last release.
func TestMachinesReplacedOneByOne(t *testing.T) {
	first := *seed
	if first == 0 {
		first = uint64(time.Now().UnixNano()) //nolint:gosec // any seed will do
	}
	t.Logf("seeds from %d", first)
	for i := range uint64(*histories) { //nolint:gosec // a small count
		seed := first + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runScalingGroup(t, seed, []int{3, 3, 5}[seed%3], []int{0, fsm.Level - 1}[seed%2], replaceOneByOne)
		})
	}
}

func replaceOneByOne(g *scalingGroup) {
	g.network.setConditions(netConditions{maxDelay: 20 * time.Millisecond, duplicate: 0.05})
	for range 4 {
		running := g.running()
		running[g.random.IntN(len(running))].close()
		time.Sleep(time.Duration(g.random.IntN(2)) * 2 * time.Second)
		g.add().open()
		time.Sleep(between(g.random, 0, 1500*time.Millisecond))
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_ = g.running()[0].node.TransferLeadership(ctx, "") // there may be no leader yet
		cancel()
		var want []string
		for _, n := range g.nodes {
			want = append(want, memberLabel(n.config.NodeID, n.node != nil))
		}
		g.awaitRoles(strings.Join(want, " "))
		g.write()
	}
}

// A failure alone demotes nobody, and neither does a new non-voter. A demoted member votes again when it
// returns, unless it is now configured as a non-voter.
func TestDemotedMemberReturns(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		n3 := g.nodes[2]
		n3.close()
		n4 := g.add()
		n4.config.NonVoter = true
		n4.open()
		time.Sleep(10 * time.Second)
		g.awaitRoles("n1 n2 n3 (n4)")

		g.add().open()
		g.awaitRoles("n1 n2 (n3) (n4) n5")
		if tokens, err := g.nodes[0].node.JoinTokens(g.t.Context()); err != nil || len(tokens) > 0 {
			g.t.Errorf("join tokens: %v, %v", tokens, err)
		}
		n3.open()
		g.awaitRoles("n1 n2 n3 (n4) n5")

		n3.close()
		g.add().open()
		g.awaitRoles("n1 n2 (n3) (n4) n5 n6")
		n3.config.NonVoter = true
		n3.open()
		eventually(g.t, "n3 is ready", n3.node.Ready)
		time.Sleep(10 * time.Second)
		g.awaitRoles("n1 n2 (n3) (n4) n5 n6")

		n3.close()
		n4.close()
		g.shutDownFor(48 * time.Hour)
		g.awaitRoles("n1 n2 (n3) (n4) n5 n6") // configured non-voters are never removed
	})
}

// A demoted member votes again although it knows none of the current members.
func TestDemotedMemberOutlivesItsPeers(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		for i, want := range []string{"(n1) n2 n3 n4", "(n1) (n2) n3 n4 n5", "(n1) (n2) (n3) n4 n5 n6"} {
			g.nodes[i].close()
			g.add().open()
			g.awaitRoles(want)
			g.write()
		}
		g.nodes[0].open()
		g.awaitRoles("n1 (n2) (n3) n4 n5 n6")
		g.write()
	})
}

// A newcomer that restarts as a non-voter while the leader waits for a silent voter takes no vote.
func TestNewcomerRestartsAsNonVoter(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		n1, n4 := g.nodes[0], g.add()
		n4.config.NonVoter = true
		n4.open()
		g.awaitRoles("n1 n2 n3 (n4)")
		eventually(g.t, "n1 leads", func(ctx context.Context) error { return n1.node.TransferLeadership(ctx, "n1") })
		n4.close()
		g.nodes[2].close()
		n4.config.NonVoter = false
		n4.open()
		time.Sleep(600 * time.Millisecond) // virtual time; less than a voter may be silent
		n4.close()
		n4.config.NonVoter = true
		n4.open()
		time.Sleep(10 * time.Second)
		g.awaitRoles("n1 n2 n3 (n4)")
	})
}

// The day after which a demoted member is removed counts across restarts and leaders.
func TestDemotedMemberIsRemoved(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		g.nodes[2].close()
		g.add().open()
		g.awaitRoles("n1 n2 (n3) n4")
		g.shutDownFor(23 * time.Hour)
		g.awaitRoles("n1 n2 (n3) n4")
		g.shutDownFor(time.Hour)
		g.awaitRoles("n1 n2 n4")
		view, err := g.nodes[0].node.Read(g.t.Context(), cluster.Linearizable, 0)
		if err != nil || len(view.JoinTokens()) > 0 {
			g.t.Errorf("the record of the demotion is not deleted: %v", err)
		}
	})
}

// A leader that reaches only a newcomer must not give it the votes of the majority.
func TestMinorityDemotesNobody(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		n1, n4 := g.nodes[0], g.add()
		n4.config.NonVoter = true
		n4.open()
		g.awaitRoles("n1 n2 n3 (n4)")
		eventually(g.t, "n1 leads", func(ctx context.Context) error { return n1.node.TransferLeadership(ctx, "n1") })
		n4.close()
		minority := []string{n1.addr(), n4.addr()}
		g.network.setPartitions(g.addresses(), func(from, to string) bool {
			return slices.Contains(minority, from) != slices.Contains(minority, to)
		})
		n4.config.NonVoter = false
		n4.open()
		time.Sleep(10 * time.Second)
		if n1.createProvider(g.random, "in the minority") {
			g.t.Error("the minority accepted a write")
		}
		g.awaitRoles("n1 n2 n3 (n4)")
		g.network.setPartitions(nil, nil)
		g.awaitRoles("n1 n2 n3 n4")
		g.write()
	})
}
