package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
)

const (
	addressClients = 64
	addressClass   = "IPV4_ADDRESS"
	// subnets is the number of pools that a round creates and removes.
	subnets = 50
)

// useSubnets creates pools in a space of their own, lets many clients claim and release addresses, and removes the pools.
// The clients also use one pool that stays, so that its rotation goes round many times.
func (r *reconciler) useSubnets(ctx context.Context, n int) error {
	parent := fmt.Sprint("subnets-", n)
	pools := []client.PopulateProvider{{Name: "lasting-subnet", Inventories: map[string]client.Inventory{addressClass: {IDs: "10.0.0.0/20"}}}}
	for i := range subnets {
		inventory := client.Inventory{IDs: fmt.Sprintf("10.%d.0.0/20", i), Space: parent}
		pools = append(pools, client.PopulateProvider{Name: fmt.Sprint(parent, "-", i), Parent: parent, Inventories: map[string]client.Inventory{addressClass: inventory}})
	}
	if _, err := r.client.Populate(ctx, append([]client.PopulateProvider{{Name: parent}}, pools...)...); err != nil {
		return err
	}
	var made atomic.Int64
	failed := make([]error, addressClients)
	var wait sync.WaitGroup
	for i := range addressClients {
		pool := pools[0].Name
		if i%2 == 1 {
			pool = pools[1+i%subnets].Name
		}
		wait.Go(func() {
			for failed[i] == nil && made.Add(1) <= int64(r.claims) {
				failed[i] = r.useAddress(ctx, pool)
			}
		})
	}
	wait.Wait()
	if err := errors.Join(failed...); err != nil {
		return err
	}
	_, err := r.client.Txn(ctx, client.Txn{Ops: []client.Op{{RemoveProvider: &client.RemoveProvider{Provider: parent, Subtree: true}}}})
	return err
}

func (r *reconciler) useAddress(ctx context.Context, pool string) error {
	claim := client.ConsumerClaim{UUID: uuid.NewString(), Allocations: []client.Allocation{{Provider: pool, Resources: map[string]int64{addressClass: 1}}}}
	if _, err := r.client.Claim(ctx, claim); err != nil {
		return err
	}
	_, err := r.client.Release(ctx, claim.UUID)
	return err
}
