package membership

import (
	"slices"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// A restored or recovered cluster starts with one node. The others return with
// empty directories and their usual options, but without join tokens, because there
// was no cluster to issue any. So an exemption in the state (fsm.FoundersID) admits
// the nodes at the leader's join addresses, as on a first start, until the cluster
// has its expected size. After that, or after any removal, they need tokens like
// any other node.

// isFounder reports whether raftID is one of the servers that this restored cluster
// is waiting for.
func (m *Membership) isFounder(raftID string, members int) bool {
	if !m.hasExemption(fsm.FoundersID) || members >= m.founderCount() {
		return false
	}
	peers, _ := m.Roster.GreetAll(m.Join)
	return slices.ContainsFunc(peers, func(p peer.Hello) bool { return p.RaftID == raftID })
}

// founderCount returns the expected size of the cluster, including this node. Without
// BootstrapExpect, it counts the nodes at the join addresses, which need not include
// this node, and may be one name for all nodes. Among several addresses, such a name
// counts as one node, so the last founders then need a join token.
func (m *Membership) founderCount() int {
	if m.BootstrapExpect > 0 {
		return max(m.BootstrapExpect, len(m.Join))
	}
	responses, problems := m.Roster.GreetAll(m.Join)
	count := len(m.Join) // each is one node, even if its name also has an IP address at which nothing listens
	if count == 1 {
		count = len(responses) + len(problems)
	}
	if !slices.ContainsFunc(responses, func(p peer.Hello) bool { return p.RaftID == m.Self }) {
		count++
	}
	return count
}

// revokeExemption removes an exemption from the join token requirement, or a token, if
// it exists. The caller must be the leader and hold the gate's lock.
func (m *Membership) revokeExemption(id string) error {
	if _, found := m.Replica.View().JoinToken(id); !found {
		return nil
	}
	_, err := m.proposeJoinToken(joinTokenRequest{Op: fsm.JoinTokenRevoke, Token: fsm.JoinToken{ID: id}})
	return err
}
