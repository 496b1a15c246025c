package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

const (
	pool         = "subnet"
	addressClass = "IPV4_ADDRESS"
)

// createPool creates a pool of addresses, one of which is claimed.
func createPool(ctx context.Context, c *client.Client) error {
	_, err := c.Populate(ctx, wire.PopulateProvider{Name: pool, Inventories: map[string]wire.Inventory{addressClass: {IDs: "192.0.2.0/24"}}})
	if err == nil {
		_, err = claimAddress(ctx, c)
	}
	return err
}

// claimAddress makes a claim for one address: the named one, or else any.
func claimAddress(ctx context.Context, c *client.Client, named ...string) (string, error) {
	allocation := wire.Allocation{Provider: pool, Resources: map[string]int64{addressClass: 1}}
	if len(named) > 0 {
		allocation.IDs = map[string][]string{addressClass: named}
	}
	r, err := c.Claim(ctx, wire.ConsumerClaim{UUID: uuid.NewString(), Allocations: []wire.Allocation{allocation}})
	if err != nil {
		return "", err
	}
	if len(r.Chosen) != 1 || len(r.Chosen[0].IDs(addressClass)) != 1 {
		return "", fmt.Errorf("a claim for one address got %+v", r.Chosen)
	}
	return r.Chosen[0].IDs(addressClass)[0], nil
}

// checkPool acts as a new client, then as the holder of an address whose claim the restore has lost, and then as the
// administrator who opens the pools.
func (d *drill) checkPool(ctx context.Context, c *client.Client, inUse string) error {
	switch early, err := claimAddress(ctx, c); {
	case err == nil:
		return fmt.Errorf("a new claim got %s before the pools were opened", early)
	case !errors.Is(err, client.ErrPoolsClosed):
		return err
	}
	again, err := claimAddress(ctx, c, inUse)
	if err != nil {
		return fmt.Errorf("the holder of %s does not get it back: %w", inUse, err)
	}
	if again != inUse {
		return fmt.Errorf("the holder of %s has named that address, but got %s", inUse, again)
	}
	if err := d.commandJSON(ctx, &struct{}{}, "uncordon", "--pools"); err != nil {
		return err
	}
	next, err := claimAddress(ctx, c)
	if err != nil {
		return err
	}
	if next == inUse {
		return fmt.Errorf("the address %s was given out after the archive, and again after the restore", inUse)
	}
	d.logf("the holder of %s gets that back, and a new claim gets %s once the pools are open", inUse, next)
	return nil
}
