package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/treenode/treenode/client"
)

// This example moves the four VGPUs of a host to one child for each of its two cards, while
// instances use them. Nova does that in update_provider_tree.
func ExampleMoveClaims() {
	ctx := context.Background()
	c, stop := hostWithInstances(ctx)
	defer stop()

	const perCard = 2
	cards := []string{"host-1-card-0", "host-1-card-1"}
	addCards := func(tree *client.Tree) error {
		if tree.Exists(cards[0]) {
			return nil // the host has been reshaped already
		}
		for _, card := range cards {
			if _, err := tree.NewChild(card, "host-1"); err != nil {
				return err
			}
			if err := tree.SetInventory(card, map[string]client.Inventory{"VGPU": {Total: perCard}}); err != nil {
				return err
			}
		}
		return tree.RemoveInventory("host-1", "VGPU")
	}
	moveVGPUs := func(tree *client.Tree, instances []client.Consumer) error {
		host, err := tree.Data("host-1")
		if err != nil {
			return err
		}
		used := map[string]int64{}
		for i, instance := range instances {
			for _, a := range instance.Allocations {
				amount := a.Resources["VGPU"]
				if a.Provider != host.UUID || amount == 0 {
					continue
				}
				card := cards[0] // a real driver would look up the instance's card
				if used[card]+amount > perCard {
					card = cards[1]
				}
				used[card] += amount
				delete(a.Resources, "VGPU")
				onCard := client.Allocation{Provider: card, Resources: map[string]int64{"VGPU": amount}}
				instances[i].Allocations = append(instances[i].Allocations, onCard)
			}
		}
		return nil
	}
	if _, err := c.EditTree(ctx, "host-1", addCards, client.MoveClaims(moveVGPUs), client.IgnoreClaims()); err != nil {
		log.Fatal(err)
	}

	for _, card := range cards {
		p, err := c.Provider(ctx, card)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(card, "has", p.Inventories["VGPU"].Used, "in use")
	}
	// Output:
	// host-1-card-0 has 2 in use
	// host-1-card-1 has 1 in use
}

// hostWithInstances returns a client of a cluster in which three instances use a CPU and a VGPU of host-1.
func hostWithInstances(ctx context.Context) (*client.Client, func()) {
	c, stop := farm(ctx)
	if _, err := c.PutInventories(ctx, "host-1", map[string]client.Inventory{"VGPU": {Total: 4}}); err != nil {
		log.Fatal(err)
	}
	instance := client.Question{Groups: []client.Group{{Resources: map[string]int64{"VCPU": 1, "VGPU": 1}}}}
	if _, err := c.ClaimFound(ctx, client.FindClaim{Question: instance, Count: 3}); err != nil {
		log.Fatal(err)
	}
	return c, stop
}
