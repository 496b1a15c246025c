package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/transport/wire"
)

// ReportUnclaimed replaces the list of processes that run on a host without a claim. It is for the
// host's agent, and writes nothing if the list is unchanged. The error has the code CodeNotReady
// while a member of the cluster is too old for such reports.
func (c *Client) ReportUnclaimed(ctx context.Context, host string, uses []UnclaimedUse) error {
	if err := need("host", host); err != nil {
		return err
	}
	report := wire.UnclaimedReport{Uses: append([]UnclaimedUse{}, uses...)}
	_, err := c.mutateAs(ctx, request{effect: deduplicated, method: http.MethodPut, path: path("providers", host, "unclaimed")}, report)
	return notReadyIfUnknownRoute(err)
}

// ListUnclaimed returns up to MaxUnclaimedListed processes that run without a claim in the subtree
// of below, or anywhere if below is empty. The error has the code CodeNotReady if the node is too
// old to know them.
func (c *Client) ListUnclaimed(ctx context.Context, below string) ([]Unclaimed, error) {
	q := url.Values{}
	if below != "" {
		q.Set("below", below)
	}
	var resp wire.UnclaimedAnswer
	err := c.get(ctx, path("unclaimed"), q, &resp)
	return resp.Unclaimed, notReadyIfUnknownRoute(err)
}

// notReadyIfUnknownRoute replaces the error of a node that lacks a route by the one that a newer
// node gives while old members are present. Its reason tells it from an outage, which has the same code.
func notReadyIfUnknownRoute(err error) error {
	if code := CodeOf(err); code != wire.CodeNotFound && code != wire.CodeMethodNotAllowed {
		return err
	}
	e := errorf(wire.CodeNotReady, "", "the node runs an older version: upgrade all members first")
	e.Reason = wire.ReasonUnknownRoute
	return e
}
