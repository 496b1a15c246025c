package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/treenode/treenode/client"
)

// This example creates a host and claims two of its CPUs for an instance.
func Example() {
	endpoints, stop := startCluster()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-1"}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.SetInventories(ctx, "host-1", map[string]client.Inventory{
		"VCPU":      {Total: 8, AllocationRatio: 2},
		"MEMORY_MB": {Total: 16384, Reserved: 512},
	}); err != nil {
		log.Fatal(err)
	}
	claim := client.ConsumerClaim{
		UUID: "0190b3a4-0000-7000-8000-000000000001", Project: "demo", User: "jane",
		Allocations: []client.Allocation{{Provider: "host-1", Resources: map[string]int64{"VCPU": 2, "MEMORY_MB": 4096}}},
	}
	if _, err := c.Claim(ctx, claim); err != nil {
		log.Fatal(err)
	}

	host, err := c.Provider(ctx, "host-1")
	if err != nil {
		log.Fatal(err)
	}
	for _, class := range []string{"VCPU", "MEMORY_MB"} {
		i := host.Inventories[class]
		fmt.Printf("%s: %d of %d used\n", class, i.Used, i.Capacity)
	}

	claim.UUID = "0190b3a4-0000-7000-8000-000000000002"
	claim.Allocations[0].Resources["VCPU"] = 15
	_, err = c.Claim(ctx, claim)
	fmt.Println(client.IsRejected(err), client.CodeOf(err))
	// Output:
	// VCPU: 2 of 16 used
	// MEMORY_MB: 4096 of 15872 used
	// true capacity_exceeded
}

// The iterator fetches one page at a time.
func ExampleClient_Providers() {
	endpoints, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range []string{"host-1", "host-2"} {
		if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: name}); err != nil {
			log.Fatal(err)
		}
	}

	for p, err := range c.Providers(ctx, client.ProviderFilter{Like: "host"}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(p.Name)
	}
	// Output:
	// host-1
	// host-2
}

// A transaction is atomic, and is applied only if its preconditions hold.
func ExampleClient_Txn() {
	endpoints, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-1"}); err != nil {
		log.Fatal(err)
	}
	host, err := c.Provider(ctx, "host-1")
	if err != nil {
		log.Fatal(err)
	}

	txn := client.Txn{
		Preconditions: []client.Precondition{
			{ProviderGeneration: &client.ProviderGeneration{Provider: host.UUID, Generation: host.Generation}},
		},
		Ops: []client.Op{
			{CreateTrait: &client.TraitName{Name: "CUSTOM_RACK_7"}},
			{AddTraits: &client.ChangeTraits{Provider: host.UUID, Traits: []string{"CUSTOM_RACK_7"}}},
			{CreateProvider: &client.CreateProvider{Name: "gpu-0", Parent: host.UUID}},
		},
	}
	result, err := c.Txn(ctx, txn)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("created:", len(result.Created))

	// The host's generation has changed since.
	_, err = c.Txn(ctx, txn)
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code == client.CodeConflict {
		conflict := failed.Conflicts[0]
		fmt.Printf("conflict: generation %d, not %d\n", *conflict.Have, *conflict.Want)
	}
	// Output:
	// created: 1
	// conflict: generation 1, not 0
}

// To make a change exactly once, create the request ID before the first try, give each
// try a deadline, and retry while the outcome is unknown.
func ExampleIsUnknown() {
	endpoints, stop := startCluster()
	defer stop()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.CreateProvider(context.Background(), client.CreateProvider{Name: "host-1"}); err != nil {
		log.Fatal(err)
	}

	resize := func(ctx context.Context) error { // ctx ends when the program is asked to stop
		id, err := client.NewRequestID()
		if err != nil {
			return err
		}
		for {
			try, cancel := context.WithTimeout(client.WithRequestID(ctx, id), 10*time.Second)
			_, err := c.SetInventories(try, "host-1", map[string]client.Inventory{"VCPU": {Total: 8}})
			cancel()
			if !client.IsUnknown(err) || ctx.Err() != nil {
				return err // the outcome is known, or the program is stopping
			}
		}
	}
	fmt.Println(resize(context.Background()))
	// Output:
	// <nil>
}

// A caller that stores the request ID can repeat a mutation, even from another
// process, without executing it twice.
func ExampleWithRequestID() {
	endpoints, stop := startCluster()
	defer stop()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	id, err := client.NewRequestID() // store it before the first try
	if err != nil {
		log.Fatal(err)
	}

	ctx := client.WithRequestID(context.Background(), id)
	for range 2 {
		result, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-1"})
		switch {
		case client.IsUnknown(err):
			fmt.Println("try again later, with the same id")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println("created:", len(result.Created), "replayed:", result.Replayed)
		}
	}
	// Output:
	// created: 1 replayed: false
	// created: 1 replayed: true
}

// The changes are one transaction. If the function fails half-way, nothing changes.
func ExampleClient_EditTree() {
	ctx := context.Background()
	c, stop := farm(ctx)
	defer stop()

	addNIC := func(tree *client.Tree) error {
		if _, err := tree.NewChild("host-1-nic-0", "host-1"); err != nil {
			return err
		}
		return tree.SetInventory("host-1-nic-0", map[string]client.Inventory{"SRIOV_NET_VF": {Total: 8}})
	}
	_, err := c.EditTree(ctx, "host-1", addNIC, client.IgnoreClaims())
	fmt.Println(err)
	_, err = c.EditTree(ctx, "host-1", addNIC, client.IgnoreClaims())
	fmt.Println(errors.Is(err, client.ErrExists))
	// Output:
	// <nil>
	// true
}

// An agent publishes its host's hardware by making local changes and committing them
// in one transaction.
func ExampleTree() {
	endpoints, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-1"}); err != nil {
		log.Fatal(err)
	}

	tree, err := c.LoadTree(ctx, "host-1")
	if err != nil {
		log.Fatal(err)
	}
	found := map[string]client.Inventory{"VCPU": {Total: 8}}
	for _, name := range []string{"numa-0", "numa-1"} {
		if _, err := tree.NewChild(name, "host-1"); err != nil {
			log.Fatal(err)
		}
		if err := tree.SetInventory(name, found); err != nil {
			log.Fatal(err)
		}
		if err := tree.AddTraits(name, "CUSTOM_NUMA"); err != nil {
			log.Fatal(err)
		}
	}
	// Nothing has been sent yet. Commit also creates the custom trait.
	if _, err := tree.Commit(ctx, client.CreateMissing()); err != nil {
		log.Fatal(err)
	}

	// If nothing has changed, Commit sends nothing.
	if changed, err := tree.InventoryChanged("numa-0", found); err != nil || changed {
		log.Fatal(changed, err)
	}
	fmt.Println("left to do:", len(tree.Diff().Ops))

	stored, err := c.Tree(ctx, "host-1")
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range stored.Providers {
		fmt.Println(p.Name, p.Inventories["VCPU"].Total, p.Traits)
	}
	// Output:
	// left to do: 0
	// host-1 0 []
	// numa-0 8 [CUSTOM_NUMA]
	// numa-1 8 [CUSTOM_NUMA]
}

// If another client changed a provider first, nothing is applied and the error names
// the provider.
func ExampleConflictError() {
	endpoints, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: "host-1"}); err != nil {
		log.Fatal(err)
	}
	tree, err := c.LoadTree(ctx, "host-1")
	if err != nil {
		log.Fatal(err)
	}
	if err := tree.SetInventory("host-1", map[string]client.Inventory{"VCPU": {Total: 8}}); err != nil {
		log.Fatal(err)
	}
	// Meanwhile, elsewhere:
	if _, err := c.AddTraits(ctx, "host-1", []string{"HW_CPU_X86_AVX2"}); err != nil {
		log.Fatal(err)
	}

	_, err = tree.Commit(ctx)
	if conflict, ok := errors.AsType[*client.ConflictError](err); ok {
		for _, p := range conflict.Conflicts {
			fmt.Println(p.Name, p.Reasons, "generation", *p.Want, "is", *p.Have)
		}
	}
	// Reload the tree, inspect the changes and decide again.
	if tree, err = c.LoadTree(ctx, "host-1"); err != nil {
		log.Fatal(err)
	}
	if err := tree.SetInventory("host-1", map[string]client.Inventory{"VCPU": {Total: 8}}); err != nil {
		log.Fatal(err)
	}
	_, err = tree.Commit(ctx)
	fmt.Println(err)
	// Output:
	// host-1 [changed] generation 0 is 1
	// <nil>
}

// Diff shows what Commit would send.
func ExampleTree_Diff() {
	endpoints, stop := startCluster()
	defer stop()
	c, err := client.New(endpoints)
	if err != nil {
		log.Fatal(err)
	}
	tree := client.NewTree(c)
	if _, err := tree.Create(client.CreateProvider{UUID: "0190b3a4-0000-4000-8000-000000000001", Name: "host-1"}); err != nil {
		log.Fatal(err)
	}
	if err := tree.SetTraits("host-1", "HW_CPU_X86_AVX2"); err != nil {
		log.Fatal(err)
	}
	for _, op := range tree.Diff().Ops {
		b, err := json.Marshal(op)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(b))
	}
	// Output:
	// {"create_provider":{"uuid":"0190b3a4-0000-4000-8000-000000000001","name":"host-1"}}
	// {"add_traits":{"provider":"0190b3a4-0000-4000-8000-000000000001","traits":["HW_CPU_X86_AVX2"]}}
}
