package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/lock"
)

// connect returns a client of a test store that has the lock "backup".
func connect(ctx context.Context) (c *client.Client, stop func()) {
	store := clienttest.Start()
	c, err := client.New([]string{store.URL})
	if err != nil {
		log.Fatal(err)
	}
	if err := lock.Create(ctx, c, "backup"); err != nil {
		log.Fatal(err)
	}
	return c, func() {
		c.Close()
		store.Close()
	}
}

// A periodic job skips its turn while another run has the lock.
func ExampleDo_noWait() {
	ctx := context.Background()
	c, stop := connect(ctx)
	defer stop()

	options := lock.Options{MaxWait: lock.NoWait} // or a duration, which does not limit the work
	err := lock.Do(ctx, c, "backup", options, func(ctx context.Context, _ lock.Term) error {
		fmt.Println("the first run works")
		err := lock.Do(ctx, c, "backup", options, func(context.Context, lock.Term) error { return nil })
		if errors.Is(err, lock.ErrHeld) {
			fmt.Println("the second run is skipped")
			return nil
		}
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// the first run works
	// the second run is skipped
}

// A new leader waits until its mirror has what earlier leaders have written.
func ExampleTerm_index() {
	ctx, cancel := context.WithCancel(context.Background())
	c, stop := connect(ctx)
	defer stop()
	defer cancel()
	mirror := client.NewMirrorOf(c, client.MirrorOptions{Providers: true})
	go mirror.Run(ctx) // Wait returns its error

	err := lock.Campaign(ctx, c, "backup", lock.Options{}, func(ctx context.Context, term lock.Term) error {
		if err := mirror.Wait(ctx, term.Index); err != nil {
			return err
		}
		provider, _ := mirror.Provider("lock_backup")
		fmt.Println("holders in the mirror:", provider.Inventories["CUSTOM_LOCK"].Used)
		return nil
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: holders in the mirror: 1
}

// A client of an elected service waits for a leader, and learns its address.
func ExampleObserve() {
	ctx, cancel := context.WithCancel(context.Background())
	c, stop := connect(ctx)
	defer stop()
	defer cancel()
	go lock.Campaign(ctx, c, "backup", lock.Options{Value: "10.0.0.7:8080"}, func(ctx context.Context, _ lock.Term) error {
		<-ctx.Done()
		return nil
	})

	for term, err := range lock.Observe(ctx, c, "backup") {
		if err != nil {
			fmt.Println(err)
			return
		}
		if term.Fence != 0 { // otherwise nobody leads
			fmt.Println("the leader is at", term.Value)
			break
		}
	}
	// Output: the leader is at 10.0.0.7:8080
}
