// Command trees changes racks, hosts, GPUs and their claims from several goroutines for 15 seconds. Some
// transactions end by removing a claimed GPU, so they must fail. It then checks that the store has all of each
// committed transaction, and nothing of a rejected one. It touches only a tree of its own, and removes that.
//
//	go run ./cmd/treenode dev --faults -- go run ./client/examples/trees
//
// No code here handles a dying node: the client retries, and the cluster applies each request once.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
)

func main() {
	c, err := login.Connect(os.Args[1:]) // without arguments, it reads TREENODE_ENDPOINTS
	if err != nil {
		log.Fatal(err)
	}
	working, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	time.AfterFunc(15*time.Second, stop)
	if err := run(working, c); err != nil {
		log.Fatal(err)
	}
}

func run(working context.Context, c *client.Client) (err error) {
	ctx := context.WithoutCancel(working)  // each transaction must get its outcome, even after a signal
	root := "demo-" + uuid.NewString()[:4] // also begins the other names, which must be unique in the whole store
	ops := []client.Op{{CreateProvider: &client.CreateProvider{Name: root}}}
	var racks []*rack
	for _, letter := range []string{"a", "b", "c"} {
		r := &rack{name: root + "-rack-" + letter, hostPrefix: root + "-host-" + letter}
		racks = append(racks, r)
		ops = append(ops, client.Op{CreateProvider: &client.CreateProvider{Name: r.name, Parent: root}})
	}
	if _, err := c.Txn(ctx, client.Txn{Ops: ops}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove(ctx, c, root)) }()

	errs := make([]error, len(racks))
	var wg sync.WaitGroup
	for i, r := range racks {
		wg.Go(func() {
			for errs[i] == nil && working.Err() == nil {
				errs[i] = r.change(ctx, c)
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return check(ctx, c, root, racks)
}

// A rack records what its subtree must contain. Only one goroutine changes it.
// No host name or claim is used twice, so a later one cannot hide one that was lost or half done.
type rack struct {
	name, hostPrefix              string
	hosts                         [2]host
	lastHost, committed, rejected int
}

type host struct {
	providers []client.PopulateProvider // the host, then its GPUs; nil if the rack has no host here
	claims    [2]client.ConsumerClaim   // one for each GPU; empty if the GPU is free
}

// change sends one random transaction, and records its outcome.
//
//nolint:gosec // the random numbers are not secret
func (r *rack) change(ctx context.Context, c *client.Client) error {
	next := r.hosts // a copy, which counts only if the transaction commits
	h := &next[rand.N(len(next))]
	gpu := rand.N(len(h.claims))

	var op client.Op
	switch n := rand.N(20); {
	case h.providers == nil: // add a host with its GPUs
		r.lastHost++
		name := fmt.Sprint(r.hostPrefix, r.lastHost)
		h.providers = []client.PopulateProvider{{Name: name, Parent: r.name, Inventories: hostInventories(256)}}
		one := map[string]client.Inventory{"PGPU": {Total: 1}}
		for i := range h.claims {
			h.providers = append(h.providers, client.PopulateProvider{Name: fmt.Sprint(name, "-gpu-", i), Parent: name, Inventories: one})
		}
		op.Populate = &client.Populate{Providers: h.providers}
	case n == 0 && h.claims[0].UUID == "" && h.claims[1].UUID == "": // remove an idle host
		op.RemoveProvider = &client.RemoveProvider{Provider: h.providers[0].Name, Subtree: true}
		*h = host{}
	case n == 1: // change a host's memory
		h.providers = slices.Clone(h.providers)
		h.providers[0].Inventories = hostInventories(256 + rand.Int64N(256))
		op.SetInventories = &client.ChangeInventories{Provider: h.providers[0].Name, Inventories: h.providers[0].Inventories}
	case h.claims[gpu].UUID != "": // release a GPU
		op.Release = &client.Release{Consumers: []string{h.claims[gpu].UUID}}
		h.claims[gpu] = client.ConsumerClaim{}
	default: // claim a GPU, with some of its host's CPUs and memory
		h.claims[gpu] = client.ConsumerClaim{
			UUID: uuid.NewString(), Project: "demo", User: []string{"ann", "bob", "eva"}[rand.N(3)],
			Details: &client.ConsumerDetails{Command: []string{"train", "evaluate", "notebook"}[rand.N(3)]},
			Allocations: []client.Allocation{
				{Provider: h.providers[0].Name, Resources: map[string]int64{"VCPU": 8 << rand.N(3), "MEMORY_MB": 32768 << rand.N(3)}},
				{Provider: h.providers[1+gpu].Name, Resources: map[string]int64{"PGPU": 1}},
			},
		}
		op.Claim = &client.Claim{Consumers: []client.ConsumerClaim{h.claims[gpu]}}
	}

	ops := []client.Op{op}
	other := next[rand.N(len(next))]
	mustFail := other.claims[0].UUID != "" && rand.N(2) == 0
	if mustFail { // end by removing a claimed GPU
		ops = append(ops, client.Op{RemoveProvider: &client.RemoveProvider{Provider: other.providers[1].Name}})
	}
	switch _, err := c.Txn(ctx, client.Txn{Ops: ops}); {
	case mustFail && err == nil:
		return errors.New("a transaction that removes a claimed GPU was committed")
	case mustFail && errors.Is(err, client.ErrInUse):
		r.rejected++
	case err != nil:
		return err
	default:
		r.committed++
		r.hosts = next
	}
	return nil
}

func hostInventories(memoryGB int64) map[string]client.Inventory {
	return map[string]client.Inventory{"VCPU": {Total: 64}, "MEMORY_MB": {Total: memoryGB * 1024}}
}

// check returns an error unless the tree has exactly the providers, inventories and claims that the racks have recorded.
func check(ctx context.Context, c *client.Client, root string, racks []*rack) error {
	// Each recorded fact counts 1, and each fact in the store -1.
	balance := map[string]int{}
	count := func(n int, format string, args ...any) { balance[fmt.Sprintf(format, args...)] += n }
	const isBelow, has, holds = "%s is below %q", "%s has %s=%d", "claim %s holds %s: %v"

	count(1, isBelow, root, "")
	var committed, rejected int
	for _, r := range racks {
		committed += r.committed
		rejected += r.rejected
		count(1, isBelow, r.name, root)
		for _, h := range r.hosts {
			for _, p := range h.providers {
				count(1, isBelow, p.Name, p.Parent)
				for class, inventory := range p.Inventories {
					count(1, has, p.Name, class, inventory.Total)
				}
			}
			for _, claim := range h.claims {
				for _, a := range claim.Allocations {
					count(1, holds, claim.UUID, a.Provider, a.Resources)
				}
			}
		}
	}
	fmt.Printf("%d transactions committed, %d rejected because their last step removed a claimed GPU\n", committed, rejected)

	tree, err := c.Tree(ctx, root)
	if err != nil {
		return err
	}
	names := map[string]string{}       // by UUID
	for _, p := range tree.Providers { // parents come first
		names[p.UUID] = p.Name
		count(-1, isBelow, p.Name, names[p.Parent])
		for class, inventory := range p.Inventories {
			count(-1, has, p.Name, class, inventory.Total)
		}
	}
	var claims int
	for claim, err := range c.ConsumersOf(ctx, client.ConsumerFilter{Below: root}) {
		if err != nil {
			return err
		}
		claims++
		for _, a := range claim.Allocations {
			count(-1, holds, claim.UUID, names[a.Provider], a.Resources)
		}
	}
	for fact, n := range balance {
		if n > 0 {
			err = errors.Join(err, fmt.Errorf("missing in the store: %s", fact))
		} else if n < 0 {
			err = errors.Join(err, fmt.Errorf("unexpected in the store: %s", fact))
		}
	}
	if err == nil {
		fmt.Printf("the store has exactly the expected %d providers and %d claims: no change is lost or half done\n", len(names), claims)
	}
	return err
}

// remove releases the claims on the tree, and removes it.
func remove(ctx context.Context, c *client.Client, root string) error {
	for claim, err := range c.ConsumersOf(ctx, client.ConsumerFilter{Below: root, Project: "demo"}) {
		if err == nil {
			_, err = c.Release(ctx, claim.UUID)
		}
		if err != nil {
			return err
		}
	}
	_, err := c.RemoveSubtree(ctx, root)
	return err
}
