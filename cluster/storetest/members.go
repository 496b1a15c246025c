package storetest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
)

// Calls returns the recorded membership and join token calls.
func (n *Node) Calls() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.calls)
}

func (n *Node) recordCall(description string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.calls = append(n.calls, description)
	return n.injectedError()
}

// Members returns Describe if it is set, and the cluster's nodes otherwise.
func (n *Node) Members(context.Context) ([]cluster.Member, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.injectedError(); err != nil || n.Describe != nil {
		return n.Describe, err
	}
	var all []cluster.Member
	for _, m := range n.nodes {
		all = append(all, cluster.Member{
			RaftID: m.raftID(), NodeID: m.id, Peer: "127.0.0.1:8779", API: m.API, Version: "0.0.0-test",
			Voter: true, Healthy: true, Leader: m == n.leader, Applied: n.index,
		})
	}
	return all, nil
}

// AddMember only records the call; see Calls.
func (n *Node) AddMember(_ context.Context, raftID, peer string, voter bool) error {
	role := " as nonvoter"
	if voter {
		role = " as voter"
	}
	return n.recordCall("add " + raftID + " at " + peer + role)
}

// RemoveMember only records the call; see Calls.
func (n *Node) RemoveMember(_ context.Context, id string) error { return n.recordCall("remove " + id) }

// TransferLeadership only records the call; see Calls.
func (n *Node) TransferLeadership(_ context.Context, to string) error {
	return n.recordCall("transfer to " + to)
}

// MakeJoinToken records the call and returns a fixed token.
func (n *Node) MakeJoinToken(_ context.Context, node string, ttl time.Duration) (cluster.JoinToken, string, error) {
	made := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	token := cluster.JoinToken{ID: "0123", Node: node, Made: made, Expires: made.Add(ttl)}
	return token, "tnj-0123-secret", n.recordCall("make a join token for " + node)
}

// AddJoinToken records the call, and adds the token to Tokens.
func (n *Node) AddJoinToken(ctx context.Context, text, node string, ttl time.Duration) (cluster.JoinToken, error) {
	token, _, err := n.MakeJoinToken(ctx, node, ttl)
	if err != nil {
		return cluster.JoinToken{}, err
	}
	token.ID, _, _ = strings.Cut(strings.TrimPrefix(text, "tnj-"), "-")
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Tokens = append(n.Tokens, token)
	return token, nil
}

// RevokeJoinToken only records the call; see Calls.
func (n *Node) RevokeJoinToken(_ context.Context, id string) error {
	return n.recordCall("revoke join token " + id)
}

// JoinTokens returns Tokens.
func (n *Node) JoinTokens(context.Context) ([]cluster.JoinToken, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Tokens, n.injectedError()
}
