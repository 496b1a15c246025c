package setup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// joinDelay is how long a node that has used its token may be missing from the members.
const joinDelay = time.Minute

// dropRemovedNodes removes from the record the nodes that are not members and are not about
// to join: those of "treenode cluster remove", and those whose invitation was never used.
// If the cluster can't be asked, the record stays; Invite's next call reports the cause.
func (c *Cluster) dropRemovedNodes(ctx context.Context, r InviteRequest) {
	ctx, cancel := context.WithTimeout(ctx, optionalCallTimeout)
	defer cancel()
	admin, err := r.Connect()
	if err != nil {
		return
	}
	defer admin.Close()
	tokens, err := admin.JoinTokens(ctx)
	if err != nil {
		return
	}
	if status, err := admin.Members(ctx); err == nil {
		c.keepCurrentNodes(r, status.Members, tokens.Tokens, time.Now())
	}
}

func (c *Cluster) keepCurrentNodes(r InviteRequest, members []wire.Member, tokens []wire.JoinToken, now time.Time) {
	var kept, dropped []Node
	for _, n := range c.Nodes {
		_, isMember := findMember(members, n.Name)
		_, replacesMember := findMember(members, c.Machines[n.Name].Replaces)
		requested := n.Name == r.Replace || n.Name == r.Name && r.Node != nil
		joining := slices.ContainsFunc(tokens, func(t wire.JoinToken) bool {
			return t.Node == n.Name && (t.Used == nil && now.Before(t.Expires) || t.Used != nil && now.Sub(*t.Used) < joinDelay)
		})
		if isMember || replacesMember || requested || joining {
			kept = append(kept, n)
		} else {
			dropped = append(dropped, n)
		}
	}
	if len(kept) == 0 { // all members were added by hand
		return
	}
	for _, n := range dropped {
		r.Warn(fmt.Sprintf("%s is not a member of the cluster, and no longer counts as a node. To make it one again: treenode invite %[1]s --node %s", n.Name, n.API()))
		c.Nodes, c.Founding = kept, nil
	}
}

func findMember(members []wire.Member, name string) (wire.Member, bool) {
	i := slices.IndexFunc(members, func(m wire.Member) bool { return m.ID == name })
	if i < 0 {
		return wire.Member{}, false
	}
	return members[i], true
}
