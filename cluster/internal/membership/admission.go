package membership

import (
	"context"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
)

// Admits rejects a call from an authenticated node that is not a member. Only the
// leader enforces this: its configuration is always current, so a removed node
// loses access immediately. Calls that precede membership have their own rules, and
// a removed node may still call peer.VerbClearance to learn of its removal.
func (m *Membership) Admits(ctx context.Context, verb peer.Verb) *peer.Error {
	caller, ok := peer.Name(ctx)
	if !ok || verb.BeforeMembership() || verb == peer.VerbClearance {
		return nil
	}
	if _, leads, _ := m.Replica.Leader(); !leads || m.Replica.HasMember(caller) {
		return nil
	}
	// Unlike peer.CodeRefused, this tells the node that its clients may try elsewhere.
	return &peer.Error{Code: peer.CodeNotReady, Message: "node " + caller + " is not a member of this cluster"}
}

// authorizeJoin rejects a join request unless it comes from the joining node or
// from a member that forwards it. The request does not prove that the joining node
// holds its key; the Hello request that admit sends to its address does.
func (m *Membership) authorizeJoin(ctx context.Context, j joinRequest) *peer.Error {
	caller, ok := peer.Name(ctx)
	if !ok || caller == peer.NodeOf(j.RaftID) || m.Replica.HasMember(caller) {
		return nil
	}
	return &peer.Error{Code: peer.CodeRefused, Message: "node " + caller + " is not a member, so it may not send a join request for node " + peer.NodeOf(j.RaftID)}
}

// authorizePledge rejects a pledge request that names a node other than the caller. It also rejects a
// caller whose ID is not lower than this node's, because the lowest ID bootstraps.
func (m *Membership) authorizePledge(ctx context.Context, p pledgeRequest) *peer.Error {
	caller, ok := peer.Name(ctx)
	if !ok {
		return nil
	}
	if rejected := roster.CheckCallerIs(ctx, p.Node); rejected != nil {
		return rejected
	}
	if caller >= m.NodeID {
		return &peer.Error{Code: peer.CodeRefused, Message: "node " + caller + " may not bootstrap a cluster with node " + m.NodeID + ": only the node with the lowest id may"}
	}
	return nil
}
