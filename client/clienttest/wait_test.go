package clienttest_test

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

func TestWaitThatCannotBeMetIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		amount, count int64
		project       string
		limit         int64 // of the project "full", which holds 2; 0 stands for 2
		cordoned      bool
		wantCode      client.Code // empty if the claim waits
	}{
		"more than there is":         {amount: 9, wantCode: client.CodeNothingFits},
		"more than one machine has":  {amount: 5, wantCode: client.CodeNothingFits},
		"too many consumers":         {amount: 3, count: 3, wantCode: client.CodeNothingFits},
		"more than the limit":        {amount: 2, project: "small", wantCode: client.CodeLimitExceeded},
		"too much, beyond the limit": {amount: 5, project: "full", limit: 5, wantCode: client.CodeNothingFits},
		"too many, beyond the limit": {amount: 3, count: 3, project: "full", limit: 9, wantCode: client.CodeNothingFits},
		"what another claim has":     {amount: 4},
		"what a cordoned host has":   {amount: 1, cordoned: true},
		"what the project has taken": {amount: 1, project: "full"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				must := func(_ client.Result, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				cpus := func(n int64) client.Question {
					return client.Question{Groups: []client.Group{{Resources: map[string]int64{"VCPU": n}}}}
				}
				store := clienttest.InMemory()
				c := connect(t, []string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
				for _, host := range []string{"host-1", "host-2"} {
					must(c.Populate(t.Context(), client.PopulateProvider{Name: host, Inventories: map[string]client.Inventory{"VCPU": {Total: 4}}}))
					question := cpus(1)
					question.Below = host
					must(c.ClaimFound(t.Context(), client.FindClaim{Question: question, Project: "full"}))
					if test.cordoned {
						must(c.Txn(t.Context(), client.Txn{Ops: []client.Op{{Cordon: &client.CordonProvider{Provider: host}}}}))
					}
				}
				must(c.SetLimit(t.Context(), "small", "VCPU", 1))
				must(c.SetLimit(t.Context(), "full", "VCPU", max(test.limit, 2)))

				result, err := c.ClaimFound(t.Context(), client.FindClaim{Question: cpus(test.amount), Count: test.count, Project: test.project, WaitSeconds: 60})
				if waits := result.Waiting != nil; waits != (test.wantCode == "") || client.CodeOf(err) != test.wantCode {
					t.Errorf("got the error %v, and waits: %t; want the code %q", err, waits, test.wantCode)
				}
			})
		})
	}
}

func TestClaimWaitsForClosedPools(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ client.Result, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store := clienttest.InMemory()
		c := connect(t, []string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
		must(c.Populate(t.Context(), client.PopulateProvider{Name: "pool", Inventories: map[string]client.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.0/24"}}}))
		must(c.Txn(t.Context(), client.Txn{Ops: []client.Op{{ClosePools: &client.ClosePools{}}}}))
		address := client.FindClaim{Question: client.Question{Groups: []client.Group{{Resources: map[string]int64{"IPV4_ADDRESS": 1}}}}}
		for _, wait := range []time.Duration{0, time.Second} {
			if _, err := c.ClaimInTurn(t.Context(), address, wait, nil); !errors.Is(err, client.ErrPoolsClosed) {
				t.Errorf("after a wait of %v: got %v, want %v", wait, err, client.ErrPoolsClosed)
			}
		}
		if _, err := c.ClaimFound(client.WithDryRun(t.Context()), address); !errors.Is(err, client.ErrPoolsClosed) {
			t.Errorf("in a dry run: got %v, want %v", err, client.ErrPoolsClosed)
		}
		var reasons []string
		must(c.ClaimInTurn(t.Context(), address, time.Minute, func(w client.Waiting) {
			reasons = append(reasons, w.Reason)
			must(c.OpenPools(t.Context()))
		}))
		if want := []string{client.BecausePoolsClosed}; !slices.Equal(reasons, want) {
			t.Errorf("got the reasons %q, want %q", reasons, want)
		}
	})
}
