package client_test

import (
	"context"
	"fmt"
	"log"
	"strconv"

	"github.com/treenode/treenode/client"
)

// This example receives every change to inventories, including those made while the
// program was not running.
func ExampleClient_Watch() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	host, err := c.PutInventories(ctx, "host-1", map[string]client.Inventory{"VCPU": {Total: 12}})
	if err != nil {
		log.Fatal(err)
	}
	kept := strconv.FormatUint(host.Index, 10) // start at a response's index, and resume with a cursor
	if _, err := c.PutInventories(ctx, "host-1", map[string]client.Inventory{"VCPU": {Total: 16}}); err != nil {
		log.Fatal(err)
	}

	for e, err := range c.Watch(ctx, client.WatchOptions{After: kept, Kinds: []string{"inventory"}}) {
		if client.CodeOf(err) == client.CodeChangesGone {
			log.Fatal("changes were missed: list again, and watch from the index of that response")
		}
		if err != nil {
			log.Fatal(err)
		}
		if e.Change != nil {
			for _, v := range e.Change.Changes {
				fmt.Println(v.Name, v.Class, v.Field, v.Before, v.After)
			}
			break // a real program continues, and stores e.Cursor to resume from
		}
	}
	// Output:
	// host-1 VCPU total 12 16
}

// A scheduler reads a local copy of a rack, and sends its claims to the cluster.
func ExampleMirror() {
	c, err := client.New([]string{"10.0.0.1:8778", "10.0.0.2:8778", "10.0.0.3:8778"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	m := client.NewMirror(c, "rack-3") // "" for all providers
	go func() { log.Print(m.Run(ctx)) }()
	if err := m.Wait(ctx, 0); err != nil { // wait for the first listing
		log.Panic(err)
	}
	for _, p := range m.Providers() {
		if i := p.Inventories["VCPU"]; i.Capacity-i.Used >= 8 {
			fmt.Println(p.Name, "has room")
		}
	}
}
