package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/treenode/treenode/client"
)

// List, and then watch without missing a change.
func ExampleWithListPosition() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	var position client.ListPosition
	for p, err := range c.Providers(client.WithListPosition(ctx, &position), client.ProviderFilter{Name: "host-1"}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("listed", p.Name)
	}

	// This change comes after the listing, and before the watch starts.
	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "late"}); err != nil {
		log.Fatal(err)
	}

	for e, err := range c.Watch(ctx, client.WatchOptions{After: position.Cursor(), Objects: true}) {
		if err != nil {
			log.Fatal(err)
		}
		if len(e.Providers) > 0 {
			fmt.Println("changed", e.Providers[0].Name)
			break
		}
	}
	// Output:
	// listed host-1
	// changed late
}
