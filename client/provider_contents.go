package client

import (
	"context"
	"net/http"

	"github.com/treenode/treenode/transport/wire"
)

// WriteOption is a condition on a change to a provider.
type WriteOption func(*condition)

type condition struct{ generation *uint64 }

// IfGeneration applies a change only if the provider has the given generation.
// Otherwise the change is rejected with CodeConflict.
func IfGeneration(generation uint64) WriteOption {
	return func(c *condition) { c.generation = &generation }
}

func generationIn(opts []WriteOption) *uint64 {
	var c condition
	for _, o := range opts {
		o(&c)
	}
	return c.generation
}

func (c *Client) part(ctx context.Context, provider, part string, resp any) error {
	if err := need("provider", provider); err != nil {
		return err
	}
	return c.getObject(ctx, path("providers", provider, part), resp)
}

func (c *Client) change(ctx context.Context, method, provider, part string, body any) (wire.Result, error) {
	if err := need("provider", provider); err != nil {
		return wire.Result{}, err
	}
	return c.mutate(ctx, method, path("providers", provider, part), nil, body)
}

// ProviderInventories returns a provider's inventories and their usage, by class.
func (c *Client) ProviderInventories(ctx context.Context, provider string) (InventoriesAnswer, error) {
	var resp wire.InventoriesAnswer
	err := c.part(ctx, provider, "inventories", &resp)
	return resp, err
}

// SetInventories replaces all inventories of a provider, by class. It cannot remove an
// inventory that is in use.
func (c *Client) SetInventories(ctx context.Context, provider string, inventories map[string]Inventory, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "inventories", wire.InventoriesRequest{Inventories: inventories, Generation: generationIn(opts)})
}

// PutInventories adds or updates the given inventories, and keeps the others.
func (c *Client) PutInventories(ctx context.Context, provider string, inventories map[string]Inventory, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPatch, provider, "inventories", wire.InventoriesRequest{Inventories: inventories, Generation: generationIn(opts)})
}

// RemoveInventories removes the inventories of the given classes. Each must exist and
// be unused.
func (c *Client) RemoveInventories(ctx context.Context, provider string, classes []string, opts ...WriteOption) (Result, error) {
	if err := need("provider", provider); err != nil {
		return wire.Result{}, err
	}
	generation := generationIn(opts)
	if len(classes) == 1 && generation == nil {
		if err := need("class", classes[0]); err != nil {
			return wire.Result{}, err
		}
		return c.mutate(ctx, http.MethodDelete, path("providers", provider, "inventories", classes[0]), nil, nil)
	}
	txn := wire.Txn{Ops: []wire.Op{{RemoveInventories: &wire.RemoveInventories{Provider: provider, Classes: classes}}}}
	if generation != nil {
		txn.Preconditions = []wire.Precondition{{
			ProviderGeneration: &wire.ProviderGeneration{Provider: provider, Generation: *generation},
		}}
	}
	return c.Txn(ctx, txn)
}

// RemoveAllInventories removes all inventories of a provider; none may be in
// use.
func (c *Client) RemoveAllInventories(ctx context.Context, provider string, opts ...WriteOption) (Result, error) {
	if generationIn(opts) != nil { // the route's DELETE takes no body
		return c.SetInventories(ctx, provider, nil, opts...)
	}
	return c.change(ctx, http.MethodDelete, provider, "inventories", nil)
}

// ProviderTraits returns the traits of a provider.
func (c *Client) ProviderTraits(ctx context.Context, provider string) (TraitsAnswer, error) {
	var resp wire.TraitsAnswer
	err := c.part(ctx, provider, "traits", &resp)
	return resp, err
}

// SetTraits replaces all traits of a provider.
func (c *Client) SetTraits(ctx context.Context, provider string, traits []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "traits", wire.TraitsRequest{Traits: traits, Generation: generationIn(opts)})
}

// AddTraits adds traits to a provider.
func (c *Client) AddTraits(ctx context.Context, provider string, traits []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPost, provider, "traits", wire.TraitsRequest{Traits: traits, Generation: generationIn(opts)})
}

// RemoveTraits removes traits from a provider, and ignores those that it does not
// have.
func (c *Client) RemoveTraits(ctx context.Context, provider string, traits []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodDelete, provider, "traits", wire.TraitsRequest{Traits: traits, Generation: generationIn(opts)})
}

// ProviderAggregates returns the aggregates that a provider is in.
func (c *Client) ProviderAggregates(ctx context.Context, provider string) (AggregatesAnswer, error) {
	var resp wire.AggregatesAnswer
	err := c.part(ctx, provider, "aggregates", &resp)
	return resp, err
}

// SetAggregates replaces the aggregates, given as UUIDs, that a provider belongs to.
func (c *Client) SetAggregates(ctx context.Context, provider string, aggregates []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "aggregates", wire.AggregatesRequest{Aggregates: aggregates, Generation: generationIn(opts)})
}

// AddAggregates adds a provider to aggregates, given by UUID.
func (c *Client) AddAggregates(ctx context.Context, provider string, aggregates []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPost, provider, "aggregates", wire.AggregatesRequest{Aggregates: aggregates, Generation: generationIn(opts)})
}

// RemoveAggregates removes a provider from aggregates, given by UUID, and ignores those
// that it does not belong to.
func (c *Client) RemoveAggregates(ctx context.Context, provider string, aggregates []string, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodDelete, provider, "aggregates", wire.AggregatesRequest{Aggregates: aggregates, Generation: generationIn(opts)})
}

// ProviderResources returns the named devices of a provider, by class.
func (c *Client) ProviderResources(ctx context.Context, provider string) (ResourcesAnswer, error) {
	var resp wire.ResourcesAnswer
	err := c.part(ctx, provider, "resources", &resp)
	return resp, err
}

// SetResources replaces all named devices of a provider, by class.
func (c *Client) SetResources(ctx context.Context, provider string, resources map[string][]Device, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPut, provider, "resources", wire.ResourcesRequest{Resources: resources, Generation: generationIn(opts)})
}

// AddResources adds named devices. If a device exists, its metadata is replaced.
func (c *Client) AddResources(ctx context.Context, provider string, resources map[string][]Device, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodPost, provider, "resources", wire.ResourcesRequest{Resources: resources, Generation: generationIn(opts)})
}

// RemoveResources removes named devices regardless of their metadata, and ignores
// those that do not exist.
func (c *Client) RemoveResources(ctx context.Context, provider string, resources map[string][]Device, opts ...WriteOption) (Result, error) {
	return c.change(ctx, http.MethodDelete, provider, "resources", wire.ResourcesRequest{Resources: resources, Generation: generationIn(opts)})
}
