package main

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

// storeWithRoot returns a client of a store that has one provider, "root".
func storeWithRoot(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New([]string{clienttest.New(t).URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := c.CreateProvider(t.Context(), client.CreateProvider{Name: "root"}); err != nil {
		t.Fatal(err)
	}
	return c
}

// The check accepts what a worker has done, and notices each kind of change that the worker was not told of.
func TestCheck(t *testing.T) {
	for want, change := range map[string]func(provider string) client.Op{
		"exists, but should not": func(p string) client.Op {
			return client.Op{CreateProvider: &client.CreateProvider{Name: "half", Parent: p}}
		},
		"has 5000 GB": func(p string) client.Op { return setDisk(p, 5000) },
		"providers, want": func(p string) client.Op {
			return client.Op{RemoveProvider: &client.RemoveProvider{Provider: p, Subtree: true}}
		},
	} {
		t.Run(want, func(t *testing.T) {
			ctx, c := t.Context(), storeWithRoot(t)
			w := worker{root: "root", want: map[string]int64{}}
			for w.rejected < 20 || len(w.want) == 0 {
				if err := w.change(ctx, c); err != nil {
					t.Fatal(err)
				}
			}
			var op client.Op
			for provider := range w.want {
				op = change(provider)
			}
			w.want["root"] = 0
			if err := check(ctx, c, "root", w.want); err != nil {
				t.Fatalf("before the change: got %v, want no error", err)
			}
			if _, err := c.Txn(ctx, client.Txn{Ops: []client.Op{op}}); err != nil {
				t.Fatal(err)
			}
			if err := check(ctx, c, "root", w.want); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		})
	}
}

func TestRunRemovesOnlyItsTree(t *testing.T) {
	c := storeWithRoot(t)
	done := make(chan struct{})
	close(done)
	if err := run(t.Context(), c, done); err != nil {
		t.Fatal(err)
	}
	left, err := c.RootsPage(t.Context(), 10, "")
	if err != nil || len(left.Providers) != 1 || left.Providers[0].Name != "root" {
		t.Errorf("got the roots %v and the error %v, want only \"root\"", left.Providers, err)
	}
}
