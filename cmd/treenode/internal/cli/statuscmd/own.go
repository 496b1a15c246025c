package statuscmd

import (
	"context"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// withOwnWaiting returns the status for a filter, with all of the person's own waiting claims. A node adds those by
// itself only if it knows the person from their token.
func withOwnWaiting(ctx context.Context, c *session.Session, filter client.StatusFilter) (wire.Status, error) {
	status, err := c.Status(ctx, filter)
	details := cmdutil.LoginDetails()
	if err != nil || status.Queue.Omitted == 0 || filter.OwnerFilter != (client.OwnerFilter{}) || details == nil {
		return status, err
	}
	own, err := c.Status(ctx, client.StatusFilter{Mine: true, Login: details.Login, Hosts: filter.Hosts, Limit: 1})
	if err != nil {
		return status, err
	}
	addWaiting(&status.Queue, own.Queue.Claims)
	return status, nil
}

// addWaiting adds claims that a queue has omitted.
func addWaiting(q *wire.Queue, claims []wire.QueuedClaim) {
	shown := map[string]bool{}
	for i := range q.Claims {
		shown[q.Claims[i].ID] = true
	}
	for i := range claims {
		if !shown[claims[i].ID] {
			q.Claims = append(q.Claims, claims[i])
			q.Omitted = max(0, q.Omitted-1)
		}
	}
	slices.SortStableFunc(q.Claims, func(a, b wire.QueuedClaim) int { return int(a.Position - b.Position) })
}
