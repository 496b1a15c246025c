package membership

import (
	"context"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// Raft changes one server at a time, and rejects two servers with one address. So members that have swapped
// their addresses would wait for each other for ever. The first to ask is therefore configured with another
// spelling of its new address, at which it can be reached as well. That frees its old address for the other.
// Announce continues until the usual spelling is configured.

// swapsAddress reports whether a member has moved to the configured address of another, which in turn responds
// at the configured address of a member.
func (m *Membership) swapsAddress(ctx context.Context, j joinRequest, servers []raft.Server) bool {
	isMember := slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == j.RaftID })
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.Address) == j.Peer })
	if !isMember || i < 0 {
		return false
	}
	other := string(servers[i].ID)
	return slices.ContainsFunc(servers, func(s raft.Server) bool {
		h, err := m.Roster.GreetNode(ctx, string(s.Address), peer.NodeOf(other))
		return err == nil && h.RaftID == other
	})
}

// vacateAddress configures a member with a leading zero in the port of its new address. Its vote stays. The
// caller must be the leader and hold the gate's lock.
func (m *Membership) vacateAddress(j joinRequest, servers []raft.Server) error {
	host, port, err := net.SplitHostPort(j.Peer)
	if err != nil {
		return err
	}
	alias := net.JoinHostPort(host, "0"+port)
	if slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == j.RaftID && string(s.Address) == alias }) {
		return nil
	}
	m.Log.Info("members have swapped their addresses", "server", j.RaftID, "peer", j.Peer)
	return m.Replica.AddNonvoter(j.RaftID, alias)
}
