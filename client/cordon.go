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
// empty, an existing cordon keeps its reason. A service does not replace a person's cordon.
//
// Providers that Nova manages are rejected (CodeManagedByNova).
func (c *Client) Cordon(ctx context.Context, provider, reason string) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "cordon", wire.CordonRequest{Reason: reason})
}

// Uncordon removes a provider's own cordon, if it has one. The provider remains out of
// service while any ancestor is; see Provider.OutOfService. If the caller is a stored
// user with the role service, a person's cordon stays, and Result.OutOfService has it.
func (c *Client) Uncordon(ctx context.Context, provider string) (Result, error) {
	return c.change(ctx, http.MethodDelete, provider, "cordon", nil)
}

// OpenPools lets the pools give out ids again. A restore closes them, because an id that
// counts as free may be in use. Until they are opened, a claim for a new id waits or fails
// with ErrPoolsClosed, but operators and a [Held] can claim ids by name. It needs an
// administrator.
func (c *Client) OpenPools(ctx context.Context) (Result, error) {
	return c.Txn(ctx, wire.Txn{Ops: []wire.Op{{OpenPools: &wire.OpenPools{}}}})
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
