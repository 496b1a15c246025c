package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
)

const (
	idClass    = "CUSTOM_ID"
	idPrefix   = "id-"
	parentName = "pool"
	// A large pool does not fit into one transaction.
	providersPerCall = 2000
	claimsPerCall    = 1000
)

var oneID = map[string]int64{idClass: 1}

// providerPool is a store with a provider for each id.
type providerPool struct{ client *client.Client }

func providerName(id int) string { return idPrefix + strconv.Itoa(id) }

func (p providerPool) create(ctx context.Context, size int) error {
	if _, err := p.client.CreateResourceClass(ctx, idClass); err != nil {
		return err
	}
	if _, err := p.client.CreateProvider(ctx, client.CreateProvider{Name: parentName}); err != nil {
		return err
	}
	inventories := map[string]client.Inventory{idClass: {Total: 1}}
	providers := make([]client.PopulateProvider, size)
	for id := range providers {
		providers[id] = client.PopulateProvider{Name: providerName(id), Parent: parentName, Inventories: inventories}
	}
	for part := range slices.Chunk(providers, providersPerCall) {
		if _, err := p.client.Populate(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

func (p providerPool) occupy(ctx context.Context, ids []int) error {
	return claimEach(ctx, p.client, ids, func(id int) client.Allocation {
		return client.Allocation{Provider: providerName(id), Resources: oneID}
	})
}

func (p providerPool) claim(ctx context.Context) (lease, error) {
	chosen, err := claimBelow(ctx, p.client, parentName)
	if err != nil {
		return lease{}, err
	}
	return parseLease(strings.TrimPrefix(chosen.Allocations[0].Name, idPrefix), chosen.Consumer)
}

func (p providerPool) release(ctx context.Context, l lease) error {
	_, err := p.client.Release(ctx, l.owner)
	return err
}

// rangePool is a store with one numbered inventory.
type rangePool struct {
	client *client.Client
	name   string
}

func (p rangePool) create(ctx context.Context, size int) error {
	if _, err := p.client.CreateResourceClass(ctx, idClass); err != nil {
		return err
	}
	inventories := map[string]client.Inventory{idClass: {IDs: fmt.Sprint("0-", size-1)}}
	_, err := p.client.Populate(ctx, client.PopulateProvider{Name: p.name, Inventories: inventories})
	return err
}

func (p rangePool) occupy(ctx context.Context, ids []int) error {
	return claimEach(ctx, p.client, ids, func(id int) client.Allocation {
		return client.Allocation{Provider: p.name, Resources: oneID, IDs: map[string][]string{idClass: {strconv.Itoa(id)}}}
	})
}

func (p rangePool) claim(ctx context.Context) (lease, error) {
	claim := client.ConsumerClaim{UUID: uuid.NewString(), Allocations: []client.Allocation{{Provider: p.name, Resources: oneID}}}
	resp, err := p.client.Claim(ctx, claim)
	if client.CodeOf(err) == client.CodeCapacityExceeded {
		return lease{}, errFull
	}
	if err != nil {
		return lease{}, err
	}
	return parseLease(resp.Chosen[0].Allocations[0].IDs[idClass][0], claim.UUID)
}

func (p rangePool) release(ctx context.Context, l lease) error {
	_, err := p.client.Release(ctx, l.owner)
	return err
}

// foundRangePool is a rangePool whose callers search for the inventory.
type foundRangePool struct{ rangePool }

func (p foundRangePool) claim(ctx context.Context) (lease, error) {
	chosen, err := claimBelow(ctx, p.client, p.name)
	if err != nil {
		return lease{}, err
	}
	return parseLease(chosen.Allocations[0].IDs[idClass][0], chosen.Consumer)
}

// claimBelow claims any id in a provider's subtree, or returns errFull.
func claimBelow(ctx context.Context, c *client.Client, provider string) (client.Chosen, error) {
	query := client.Question{Below: provider, Groups: []client.Group{{Resources: oneID}}}
	resp, err := c.ClaimFound(ctx, client.FindClaim{Question: query})
	if errors.Is(err, client.ErrNothingFits) {
		return client.Chosen{}, errFull
	}
	if err != nil {
		return client.Chosen{}, err
	}
	return resp.Chosen[0], nil
}

// claimEach claims each id for a consumer of its own.
func claimEach(ctx context.Context, c *client.Client, ids []int, allocationOf func(id int) client.Allocation) error {
	for part := range slices.Chunk(ids, claimsPerCall) {
		var claims []client.ConsumerClaim
		for _, id := range part {
			claims = append(claims, client.ConsumerClaim{UUID: uuid.NewString(), Allocations: []client.Allocation{allocationOf(id)}})
		}
		if _, err := c.Claim(ctx, claims...); err != nil {
			return err
		}
	}
	return nil
}

func parseLease(id, owner string) (lease, error) {
	n, err := strconv.Atoi(id)
	if err != nil {
		return lease{}, fmt.Errorf("%w: %q is not an id", errWrong, id)
	}
	return lease{id: n, owner: owner}, nil
}
