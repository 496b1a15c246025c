package membership

import (
	"context"

	"github.com/treenode/treenode/cluster/peer"
)

// RepeatUndoneJoins asks to join again each time that a leader shows that the entry which added this server was never
// committed. It receives that leader's address from undone, and runs until the node stops. Call it after Form.
//
// Without such proof, a server that has found itself in its log never asks again: it may have been removed. A leader that
// has dropped the entry from its log gives no proof if the members have changed since.
// If another election undoes the repeated join while the old entry is being replaced, the server counts as removed.
func (m *Membership) RepeatUndoneJoins(undone <-chan string) {
	lastLogged := ""
	for {
		var leader string
		select {
		case leader = <-undone:
		case <-m.Replica.Stopped():
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*peer.HelloTimeout)
		state := m.requestJoin(ctx, peer.Hello{ClusterID: m.Owner.ClusterID(), Peer: leader})
		cancel()
		if state != lastLogged {
			lastLogged = state
			m.Log.Info("an election has undone this node's join, so it has asked to join again", "state", state)
		}
	}
}
