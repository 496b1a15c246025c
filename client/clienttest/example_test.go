package clienttest_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

// reserve is the program under test: it claims two CPUs of a host, and reports what
// the caller should do if that fails.
func reserve(ctx context.Context, c *client.Client, host, instance string) string {
	_, err := c.Claim(ctx, client.ConsumerClaim{
		UUID: instance, Project: "demo", User: "jane",
		Allocations: []client.Allocation{{Provider: host, Resources: map[string]int64{"VCPU": 2}}},
	})
	switch {
	case err == nil:
		return "reserved"
	case client.IsRejected(err):
		return "take another host: " + string(client.CodeOf(err))
	case client.IsNotApplied(err):
		return "come again later"
	default:
		return "look whether it happened"
	}
}

// The client retries if a node has no leader or a response is lost. A claim that does
// not fit is rejected as in a real cluster. In a test, use clienttest.New(t) instead
// of Start and Close.
func Example() {
	store := clienttest.Start()
	defer store.Close()
	ctx := context.Background()
	c, err := client.New([]string{store.URL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Populate(ctx, host); err != nil {
		log.Fatal(err)
	}

	store.Next(clienttest.NotApplied, clienttest.LostAnswer)
	fmt.Println(reserve(ctx, c, "host-1", "0190b3a4-0000-7000-8000-000000000001"))
	fmt.Println(reserve(ctx, c, "host-1", "0190b3a4-0000-7000-8000-000000000002"))
	// Output:
	// reserved
	// take another host: capacity_exceeded
}

var host = client.PopulateProvider{Name: "host-1", Inventories: map[string]client.Inventory{"VCPU": {Total: 3}}}

// A fault may last until the client gives up after 30 seconds. With an in-memory store
// in a synctest bubble, that takes no real time.
func TestReserveInTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := clienttest.InMemory()
		c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Populate(t.Context(), host); err != nil {
			t.Fatal(err)
		}
		instance := "0190b3a4-0000-7000-8000-000000000001"

		store.LoseLeader()
		if got := reserve(t.Context(), c, "host-1", instance); got != "come again later" {
			t.Errorf("without a leader: %s", got)
		}
		store.Lead()

		store.Always(clienttest.LostAnswer)
		if got := reserve(t.Context(), c, "host-1", instance); got != "look whether it happened" {
			t.Errorf("without responses: %s", got)
		}
		store.Always(nil)
		if _, err := c.Consumer(t.Context(), instance); err != nil {
			t.Errorf("it happened: %v", err)
		}
	})
}
