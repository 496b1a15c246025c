package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
)

// longName returns a name of 200 characters. Such names exceed the log's limit with few providers.
func longName(i int) string { return fmt.Sprintf("%s%05d", strings.Repeat("n", 195), i) }

func populateWithLongNames(ctx context.Context, c *client.Client, count int) (client.Result, error) {
	providers := make([]client.PopulateProvider, count)
	for i := range providers {
		providers[i].Name = longName(i)
	}
	return c.Populate(ctx, providers...)
}

func txnWithLongNames(count int) client.Txn {
	var txn client.Txn
	for i := range count {
		txn.Ops = append(txn.Ops, client.Op{CreateProvider: &client.CreateProvider{Name: longName(i)}})
	}
	return txn
}

func TestDryRunHasTheSizeLimitOfTheRealCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, c := startInMemory(t, 1)
		calls := map[string]func(context.Context) (client.Result, error){
			"Populate": func(ctx context.Context) (client.Result, error) { return populateWithLongNames(ctx, c, 11_000) },
			"Txn":      func(ctx context.Context) (client.Result, error) { return c.Txn(ctx, txnWithLongNames(10_000)) },
		}
		for name, call := range calls {
			_, err := call(t.Context())
			want, ok := errors.AsType[*client.Error](err)
			if !ok || want.Code != client.CodeTooLarge {
				t.Fatalf("%s: got %v, want %v", name, err, client.ErrTooLarge)
			}
			_, err = call(client.WithDryRun(t.Context()))
			got, ok := errors.AsType[*client.Error](err)
			if !ok || got.Code != want.Code || got.Message != want.Message {
				t.Errorf("dry run of %s: got %v, want %v", name, err, want)
			}
		}
		if _, err := populateWithLongNames(client.WithDryRun(t.Context()), c, 3000); err != nil {
			t.Errorf("dry run of a change that fits only if it is packed: got %v, want no error", err)
		}
	})
}

func TestWhatIfHasTheSizeLimitOfTheRealCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, c := startInMemory(t, 1)
		q := client.Question{Groups: []client.Group{{Resources: map[string]int64{"VCPU": 1}}}, After: new(txnWithLongNames(10_000))}
		if _, err := c.Find(t.Context(), q); !errors.Is(err, client.ErrTooLarge) {
			t.Errorf("got %v, want %v", err, client.ErrTooLarge)
		}
	})
}
