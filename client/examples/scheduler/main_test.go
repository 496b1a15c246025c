package main

import (
	"context"
	"errors"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/lock"
)

// A leader that has not noticed the end of its term places nothing, and keeps the task for its next term.
func TestDeposedLeaderKeepsTask(t *testing.T) {
	ctx, store := t.Context(), clienttest.New(t)
	c, err := client.New([]string{store.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	farm := client.NewMirrorOf(c, client.MirrorOptions{Providers: true, Consumers: true})
	go farm.Run(ctx)
	_, err = c.Populate(ctx, client.PopulateProvider{Name: "host", Inventories: map[string]client.Inventory{"VCPU": {Total: 8}}})
	if err := errors.Join(err, lock.Create(ctx, c, election), farm.Wait(ctx, c.Index())); err != nil {
		t.Fatal(err)
	}
	s := &scheduler{c: c, farm: farm, tasks: make(chan task), current: &task{"build", 2}}
	close(s.tasks)
	wantUsed := func(want int64) {
		t.Helper()
		host, err := c.Provider(ctx, "host")
		if got := host.Inventories["VCPU"].Used; err != nil || got != want {
			t.Fatalf("got %d used CPUs and the error %v, want %d", got, err, want)
		}
	}

	err = lock.Do(ctx, c, election, lock.Options{}, func(ctx context.Context, term lock.Term) error {
		return errors.Join(store.EndHolds(), s.lead(ctx, term))
	})
	if !errors.Is(err, lock.ErrLost) {
		t.Errorf("got %v, want ErrLost", err)
	}
	wantUsed(0)
	if err := lock.Do(ctx, c, election, lock.Options{}, s.lead); err != nil {
		t.Fatal(err)
	}
	wantUsed(2)
}
