package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/treenode/treenode/client"
)

// A program works with a GPU for as long as it holds it. If it dies, the store gives the GPU
// to others after the lease.
func ExampleClient_Hold() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	held, err := c.Hold(ctx, client.FindClaim{
		Question: client.Question{Groups: []client.Group{{Resources: map[string]int64{"PGPU": 1}}}},
	}, client.HoldOptions{Lease: 30 * time.Second, Wait: 10 * time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		fmt.Println("working with", held.Chosen().Allocations[0].Name)
		close(done)
	}()
	select {
	case <-held.Lost():
		log.Fatal("stop using it now: ", held.Err())
	case <-done:
	}
	fmt.Println(held.Release(ctx))
	// Output:
	// working with host-2
	// <nil>
}

// A program gets an address and a VLAN from numbered inventories, and keeps them while it works.
func ExampleHeld_IDs() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	_, err := c.EditTree(ctx, "host-1", func(t *client.Tree) error {
		return t.PutInventory("host-1", map[string]client.Inventory{
			"IPV4_ADDRESS": {IDs: "10.8.0.10-10.8.15.250"},
			"CUSTOM_VLAN":  {IDs: "100-2099,3000"},
		})
	}, client.CreateMissing())
	if err != nil {
		log.Fatal(err)
	}
	needs := client.Group{Resources: map[string]int64{"VCPU": 2, "IPV4_ADDRESS": 1, "CUSTOM_VLAN": 2}}
	held, err := c.Hold(ctx, client.FindClaim{Question: client.Question{Groups: []client.Group{needs}}, Name: "build-7"}, client.HoldOptions{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(held.IDs("IPV4_ADDRESS"), held.IDs("CUSTOM_VLAN"))

	for holder, err := range c.ConsumersOf(ctx, client.ConsumerFilter{Holding: "10.8.0.10"}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("held by", holder.Name)
	}
	fmt.Println(held.Release(ctx))
	// Output:
	// [10.8.0.10] [100 101]
	// held by build-7
	// <nil>
}
