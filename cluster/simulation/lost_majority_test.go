package simulation

import (
	"context"
	"fmt"
	"testing"
	"time"

	nodefault "github.com/treenode/treenode/internal/fault"
)

// awaitFault waits until a node reports a fault with the given code.
func (g *scalingGroup) awaitFault(n *soloNode, want nodefault.Code) {
	g.t.Helper()
	eventually(g.t, fmt.Sprintf("%s reports %s", n.config.NodeID, want), func(context.Context) error {
		if s := n.node.Status(); nodefault.Code(s.TroubleCode) != want {
			return fmt.Errorf("it reports %q: %s", s.TroubleCode, s.Trouble)
		}
		return nil
	})
}

// If all nodes but one lose their data, every node says that waiting does not help, and what does.
func TestLostMajorityIsReported(t *testing.T) {
	for name, lose := range map[string]func(*scalingGroup, *soloNode){
		"old copy":        func(g *scalingGroup, n *soloNode) { g.putBack(n, n.copies[0], false) },
		"empty directory": (*scalingGroup).moveAway,
	} {
		for _, size := range []int{2, 3} {
			t.Run(fmt.Sprintf("%s/%d", name, size), func(t *testing.T) {
				runScalingGroup(t, 1, size, 0, func(g *scalingGroup) {
					intact, others := g.nodes[0], g.nodes[1:]
					for _, n := range others {
						g.copy(n)
						g.awaitOwnRoles()
					}
					g.write()
					time.Sleep(2 * time.Second) // for their reports
					for _, n := range others {
						n.close()
						lose(g, n)
					}
					g.open(others...)
					g.awaitFault(intact, nodefault.MajorityLost)
					for _, n := range others {
						g.awaitFault(n, nodefault.AwaitRecovery)
						g.awaitTrouble(n, "treenode recover", "such as n1")
					}
				})
			})
		}
	}
}

// A voter that is only down may still complete the majority, so nobody advises a recovery.
func TestAbsentVoterIsNoLostMajority(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		n1, n2, n3 := g.nodes[0], g.nodes[1], g.nodes[2]
		n2.close()
		n3.close()
		g.moveAway(n3)
		g.open(n3)
		time.Sleep(10 * time.Second)
		g.awaitFault(n1, "")
		g.awaitFault(n3, nodefault.NotJoined)
		g.open(n2)
		g.awaitOwnRoles()
	})
}
