package simulation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/peer"
)

// slowClearance is the network of a node that is not cleared to vote until cleared is closed.
type slowClearance struct {
	peer.Network
	cleared <-chan struct{}
}

func (n slowClearance) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	if verb == peer.VerbClearance {
		select {
		case <-n.cleared:
		case <-ctx.Done():
			return nil, &peer.CallError{Addr: addr, Err: ctx.Err()}
		}
	}
	return n.Network.Call(ctx, addr, verb, body)
}

// One voter stops, and another restarts as a non-voter before the leader has noticed. The cluster needs
// its vote, although it does not use it yet. The leader looks for such voters every two seconds, so the
// subtests cover that period in steps that are shorter than its lease.
func TestStartingVoterKeepsANeededVote(t *testing.T) {
	const period = 2 * time.Second
	for offset := time.Duration(0); offset < period; offset += period / 8 {
		t.Run(fmt.Sprint(offset), func(t *testing.T) {
			runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
				n1, n2, n3 := g.nodes[0], g.nodes[1], g.nodes[2]
				for _, leader := range []*soloNode{n2, n1} { // the period starts with n1's term
					eventually(g.t, leader.config.NodeID+" leads", func(ctx context.Context) error {
						return leader.node.TransferLeadership(ctx, leader.config.NodeID)
					})
					g.write()
				}
				time.Sleep(offset)

				n2.close()
				n3.close()
				n3.config.NonVoter = true
				cleared := make(chan struct{})
				listen := func() (peer.Network, error) { return slowClearance{g.network.ListenPeer(n3.addr()), cleared}, nil }
				node, err := cluster.Supervise(n3.config, listen, "")
				if err != nil {
					g.t.Fatal(err)
				}
				n3.node = node
				time.Sleep(period)
				close(cleared)

				g.write()
				g.awaitRoles("n1 n2 n3")
				n2.open()
				g.awaitRoles("n1 n2 (n3)")
			})
		})
	}
}
