package client

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// fullOnce returns a client whose node refuses the first write for lack of memory, and accepts all later ones.
func fullOnce(t *testing.T) *Client {
	var refused atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var body any = wire.Result{}
		if r.Method == http.MethodPost && !refused.Swap(true) {
			w.WriteHeader(http.StatusServiceUnavailable)
			body = wire.ErrorBody{Error: &wire.Error{Kind: wire.NotApplied, Code: wire.CodeMemoryFull, Message: "full"}}
		}
		if err := json.NewEncoder(w).Encode(body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(node.Close)
	c, err := New([]string{node.URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestMemoryFullIsNotRetried(t *testing.T) {
	_, err := fullOnce(t).CreateProvider(t.Context(), CreateProvider{Name: "host"})
	if CodeOf(err) != CodeMemoryFull || !IsNotApplied(err) {
		t.Errorf("got %v, want memory_full, not applied", err)
	}
}

func TestMemoryFullEndsOnlyNewWaits(t *testing.T) {
	for name, c := range map[string]struct {
		claim FindClaim
		want  Code
	}{
		"without a lease": {FindClaim{}, CodeMemoryFull},
		"several leases":  {FindClaim{LeaseSeconds: 30, Count: 2}, CodeMemoryFull},
		"a single lease":  {FindClaim{LeaseSeconds: 30}, ""},
		"with a place":    {FindClaim{Ticket: "earlier"}, ""},
	} {
		if _, err := fullOnce(t).ClaimInTurn(t.Context(), c.claim, -1, nil); CodeOf(err) != c.want {
			t.Errorf("%s: got %v, want the code %q", name, err, c.want)
		}
	}
}

func TestWaitReportsFullMemory(t *testing.T) {
	var got Waiting
	_, err := fullOnce(t).ClaimInTurn(t.Context(), FindClaim{LeaseSeconds: 30}, -1, func(w Waiting) { got = w })
	if err != nil || got.Cause != WaitingForCluster || got.Reason != "memory_full" {
		t.Errorf("got the status %+v and the error %v, want a wait for the cluster because of memory_full", got, err)
	}
}
