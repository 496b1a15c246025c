package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/treenode/treenode/client"
)

// farm returns a client of a cluster with two hosts, one of them with GPUs.
func farm(ctx context.Context) (*client.Client, func()) {
	endpoints, stop := startCluster()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	tree := client.NewTree(c) // its commit fails if one of the hosts exists
	for _, host := range []struct {
		name        string
		inventories map[string]client.Inventory
	}{
		{"host-1", map[string]client.Inventory{"VCPU": {Total: 8}}},
		{"host-2", map[string]client.Inventory{"VCPU": {Total: 16}, "PGPU": {Total: 4}}},
	} {
		if _, err := tree.NewRoot(host.name); err != nil {
			log.Fatal(err)
		}
		if err := tree.SetInventory(host.name, host.inventories); err != nil {
			log.Fatal(err)
		}
	}
	if _, err := tree.Commit(ctx); err != nil {
		log.Fatal(err)
	}
	return c, func() { c.Close(); stop() }
}

// This example finds two GPUs and four CPUs on one host, and claims them.
func ExampleClient_Find() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	found, err := c.Find(ctx, client.Question{
		Groups: []client.Group{{Resources: map[string]int64{"PGPU": 2, "VCPU": 4}}},
		Prefer: "spread",
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, candidate := range found.Candidates {
		fmt.Println(candidate.Allocations[0].Name, candidate.Allocations[0].Resources)
	}
	if len(found.Candidates) > 0 {
		_, err = c.Claim(ctx, found.Candidates[0].Claim("0190b3a4-0000-7000-8000-000000000001"))
		fmt.Println(err)
	}
	// Output:
	// host-2 map[PGPU:2 VCPU:4]
	// <nil>
}

// This example atomically claims two CPUs for each of three jobs, on any hosts with
// free capacity.
func ExampleClient_ClaimFound() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	got, err := c.ClaimFound(ctx, client.FindClaim{
		Question: client.Question{
			Groups: []client.Group{{Resources: map[string]int64{"VCPU": 2}}},
			Prefer: "pack",
		},
		Count: 3, Project: "web",
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, one := range got.Chosen {
		fmt.Println(one.Allocations[0].Name, one.Allocations[0].Resources)
	}
	// Output:
	// host-1 map[VCPU:2]
	// host-1 map[VCPU:2]
	// host-1 map[VCPU:2]
}
