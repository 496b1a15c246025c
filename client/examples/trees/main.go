// Command trees changes a provider tree from several goroutines for 15 seconds, and makes some of its
// transactions fail at their last step. It then checks that the store has all of each committed
// transaction, and nothing of a rejected one. It touches only a tree of its own, and removes that.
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
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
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
	// A signal only ends the work early: each transaction still gets its outcome.
	working, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	time.AfterFunc(15*time.Second, stop)
	if err := run(context.Background(), c, working.Done()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, c *client.Client, done <-chan struct{}) (err error) {
	root := "trees-" + uuid.NewString()
	if _, err := c.CreateProvider(ctx, client.CreateProvider{Name: root}); err != nil {
		return err
	}
	defer func() {
		_, removeErr := c.RemoveSubtree(ctx, root)
		err = errors.Join(err, removeErr)
	}()

	workers := make([]worker, 4)
	errs := make([]error, len(workers))
	var wg sync.WaitGroup
	for i := range workers {
		workers[i] = worker{id: i, root: root, want: map[string]int64{}}
		wg.Go(func() {
			for errs[i] == nil {
				select {
				case <-done:
					return
				case <-time.After(50 * time.Millisecond):
					errs[i] = workers[i].change(ctx, c)
				}
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}

	want := map[string]int64{root: 0}
	var committed, rejected int
	for _, w := range workers {
		maps.Copy(want, w.want)
		committed += w.committed
		rejected += w.rejected
	}
	fmt.Printf("%d transactions committed, %d rejected at their last step\n", committed, rejected)
	return check(ctx, c, root, want)
}

// A worker changes its own subtrees of the root. A provider's name is its path from the root.
type worker struct {
	id                  int
	root                string
	want                map[string]int64 // the disk size of each provider that must exist
	committed, rejected int
}

// change sends one random transaction, and records its outcome.
//
//nolint:gosec // the random numbers are not secret
func (w *worker) change(ctx context.Context, c *client.Client) error {
	names := append(slices.Collect(maps.Keys(w.want)), w.root)
	name := names[rand.N(len(names))]
	size := 1 + rand.Int64N(1000)
	next := maps.Clone(w.want)

	var ops []client.Op
	switch n := rand.N(10); {
	case n < 6 || name == w.root: // add a child with an inventory
		child := fmt.Sprintf("%s/%d.%d", name, w.id, w.committed+w.rejected)
		ops = []client.Op{{CreateProvider: &client.CreateProvider{Name: child, Parent: name}}, setDisk(child, size)}
		next[child] = size
	case n < 9: // change an inventory
		ops = []client.Op{setDisk(name, size)}
		next[name] = size
	default: // remove a subtree
		ops = []client.Op{{RemoveProvider: &client.RemoveProvider{Provider: name, Subtree: true}}}
		maps.DeleteFunc(next, func(other string, _ int64) bool { return strings.HasPrefix(other+"/", name+"/") })
	}
	mustFail := rand.N(4) == 0
	if mustFail {
		ops = append(ops, client.Op{CreateProvider: &client.CreateProvider{Name: w.root}}) // the name is taken
	}

	switch _, err := c.Txn(ctx, client.Txn{Ops: ops}); {
	case mustFail && err == nil:
		return errors.New("a transaction with a duplicate name was committed")
	case mustFail && errors.Is(err, client.ErrExists):
		w.rejected++
	case err != nil:
		return err
	default:
		w.committed++
		w.want = next
	}
	return nil
}

func setDisk(provider string, size int64) client.Op {
	disk := map[string]client.Inventory{"DISK_GB": {Total: size}}
	return client.Op{SetInventories: &client.ChangeInventories{Provider: provider, Inventories: disk}}
}

// check returns an error unless the tree has exactly the wanted providers and disk sizes.
func check(ctx context.Context, c *client.Client, root string, want map[string]int64) error {
	tree, err := c.Tree(ctx, root)
	if err != nil {
		return err
	}
	for _, p := range tree.Providers {
		if size, ok := want[p.Name]; !ok {
			return fmt.Errorf("%s exists, but should not", p.Name)
		} else if got := p.Inventories["DISK_GB"].Total; got != size {
			return fmt.Errorf("%s has %d GB, want %d", p.Name, got, size)
		}
	}
	if len(tree.Providers) != len(want) {
		return fmt.Errorf("the tree has %d providers, want %d", len(tree.Providers), len(want))
	}
	fmt.Printf("the store has exactly the %d expected providers: no change is lost or half done\n", len(want))
	return nil
}
