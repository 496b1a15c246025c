package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
)

// This example receives every change to inventories, including those made while the
// program was not running.
func ExampleClient_Watch() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-9"}); err != nil {
		log.Fatal(err)
	}
	host, err := c.PutInventories(ctx, "host-9", map[string]client.Inventory{"VCPU": {Total: 12}})
	if err != nil {
		log.Fatal(err)
	}
	kept := strconv.FormatUint(host.Index, 10) // start at a response's index, and resume with a cursor
	if _, err := c.PutInventories(ctx, "host-9", map[string]client.Inventory{"VCPU": {Total: 16}}); err != nil {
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
	// host-9 VCPU total 12 16
}

// A scheduler reads a local copy of a rack, and sends its claims to the cluster.
func ExampleMirror() {
	c, err := login.Connect(nil) // with the token and CA of the environment or the stored login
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
		if i := p.Inventories["VCPU"]; i.Capacity-i.Used < 8 {
			continue
		}
		// A mirror does not show what is out of service. ClaimFound skips that, but Claim does not.
		q := client.Question{Below: p.UUID, Groups: []client.Group{{Resources: map[string]int64{"VCPU": 8}}}}
		if _, err := c.ClaimFound(ctx, client.FindClaim{Question: q, ForSeconds: 60}); !errors.Is(err, client.ErrNothingFits) {
			fmt.Println(p.Name, err)
			break
		}
	}
}
