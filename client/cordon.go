package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/transport/wire"
)

// Cordon takes a provider, given by UUID or name, and its descendants out of service:
// Find, Fit and ClaimFound skip them. Existing allocations remain, and Claim still
// succeeds, so that the provider can be tested. The reason is free text. If it is
// empty, an existing cordon is left unchanged.
//
// Providers that Nova manages are rejected (CodeManagedByNova).
func (c *Client) Cordon(ctx context.Context, provider, reason string) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "cordon", wire.CordonRequest{Reason: reason})
}

// Uncordon removes a provider's own cordon, if it has one. The provider remains out of
// service while any ancestor is; see Provider.OutOfService.
func (c *Client) Uncordon(ctx context.Context, provider string) (Result, error) {
	return c.change(ctx, http.MethodDelete, provider, "cordon", nil)
}

// Outages iterates over the providers that are cordoned or disabled by Nova, in order
// of creation. Their descendants are also out of service, but are not listed.
// Iteration stops after the first error.
func (c *Client) Outages(ctx context.Context) iter.Seq2[Outage, error] {
	return pages(func(after string) ([]wire.Outage, string, error) {
		q := url.Values{}
		if err := page(q, 0, after); err != nil {
			return nil, "", err
		}
		var resp wire.OutagesAnswer
		err := c.get(ctx, path("outages"), q, &resp)
		return resp.Outages, resp.Next, err
	})
}
