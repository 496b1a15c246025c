package clienttest_test

import (
	"net/http"
	"testing"
	"testing/synctest"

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
