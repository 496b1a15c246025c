package integration

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Two jobs of one client each lose a response, and then their token is rejected.
func TestWaitRepeatsRequestThatRejectedTokenHid(t *testing.T) {
	synctest.Test(t, waitRepeatsHiddenRequest)
}

func waitRepeatsHiddenRequest(t *testing.T) {
	cluster, c := startInMemory(t, 1)
	node := cluster.nodes[0]
	claim := wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}, LeaseSeconds: 30}
	rejected := says(wire.CodeUnauthenticated)
	waits := func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"waiting": {"ticket": "1-6f9619ff-8b86-4011-b42d-00c04fc964ff", "cause": "room"}}`))
	}
	// call returns the IDs of the requests, and the error.
	call := func(job context.Context, faults ...fault) ([]string, error) {
		node.fail(faults...)
		_, err := c.ClaimInTurn(job, claim, -1, func(w wire.Waiting) {
			if w.Cause == client.WaitingForCluster { // the outage ends between two attempts
				node.failAlways(rejected)
			}
		})
		return ids(node.requests()), err
	}
	jobs := []context.Context{client.WithJobID(t.Context(), "0000000a"), client.WithJobID(t.Context(), "0000000b")}
	var hidden []string
	for _, job := range jobs {
		sent, err := call(job, lost, rejected)
		if !client.IsUnknown(err) {
			t.Fatalf("after a lost response: got %v, want an unknown outcome", err)
		}
		hidden = append(hidden, sent[0])
	}
	for i, job := range jobs {
		for range 2 {
			sent, err := call(job, rejected)
			wantError(t, err, wire.Rejected, wire.CodeUnauthenticated)
			if sent[0] != hidden[i] {
				t.Errorf("job %d with the old token: got the request ID %s, want %s", i, sent[0], hidden[i])
			}
		}
		// Once the request is answered, another one can be hidden in the same way.
		node.failAlways(lost)
		sent, err := call(job, waits)
		if sent[0] != hidden[i] || !client.IsUnknown(err) {
			t.Fatalf("job %d with a new token: got the request ID %s and %v, want %s and an unknown outcome", i, sent[0], err, hidden[i])
		}
		if again, _ := call(job, rejected); again[0] != sent[1] || again[0] == hidden[i] {
			t.Errorf("job %d after the second loss: got the request ID %s, want the new one, %s", i, again[0], sent[1])
		}
	}
}

// A request with neither a wait nor a ticket does not join the queue.
func TestEveryAttemptOfAWaitJoinsTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, c := startInMemory(t, 1, client.WithTimeout(10*time.Millisecond))
		var last wire.FindClaim
		cluster.nodes[0].failAlways(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/claims" {
				last = wire.FindClaim{}
				if err := json.NewDecoder(r.Body).Decode(&wire.ClaimRequest{Find: &last}); err != nil || last.WaitSeconds == 0 && last.Ticket == "" {
					t.Errorf("got the claim %+v and the error %v, want a wait or a ticket", last, err)
				}
			}
			says(wire.CodeNotReady)(store, w, r)
		})
		_, err := c.ClaimInTurn(t.Context(), gpus(1), 1500*time.Millisecond, nil)
		if err == nil || last.WaitSeconds != 0 || last.Ticket == "" {
			t.Errorf("got %v after the attempt %+v, want an error after an attempt that has a ticket and does not wait", err, last)
		}
	})
}
