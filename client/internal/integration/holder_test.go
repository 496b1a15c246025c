package integration

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

const taskUUID = "7b1d0c52-3a55-4c1e-9d0a-6f4f0d8e2a11"

func holdTask(t *testing.T, c *client.Client, o client.HoldOptions) *client.Held {
	t.Helper()
	f := gpus(3)
	f.Consumers = []string{taskUUID}
	h := must(c.Hold(t.Context(), f, o))(t)
	t.Cleanup(func() { h.Abandon() })
	return h
}

func (r *renewing) connect(t *testing.T) *client.Client {
	t.Helper()
	return connect(t, r.endpoints(), client.WithHTTPClient(&http.Client{Transport: r.fakeCluster}))
}

// The first holder has not noticed that its lease ran out, and that a second one has the UUID.
func TestHeldLeavesItsSuccessorAlone(t *testing.T) {
	for name, act := range map[string]func(*testing.T, *client.Held){
		"release": func(t *testing.T, first *client.Held) {
			if err := first.Release(t.Context()); err != nil {
				t.Errorf("Release: got %v, want nil", err)
			}
		},
		"extend": func(t *testing.T, first *client.Held) {
			if err := first.SetEnd(t.Context(), time.Hour); client.CodeOf(err) != wire.CodeConflict {
				t.Errorf("SetEnd: got %v, want a conflict", err)
			}
		},
		"renew": func(*testing.T, *client.Held) {},
	} {
		t.Run(name, func(t *testing.T) {
			holding(t, func(t *testing.T, r *renewing, c *client.Client) {
				first := holdTask(t, c, client.HoldOptions{Fenced: true, Persistent: true})
				fence := first.Fence()
				ok(t, r.nodes[0].EndHolds())
				second := holdTask(t, c, client.HoldOptions{})
				act(t, first)
				time.Sleep(time.Minute)
				if !isLost(first) || first.Fence() != fence {
					t.Errorf("the first: got lost %v and the fence %d, want true and %d", isLost(first), first.Fence(), fence)
				}
				hold, _, err := c.HoldOf(t.Context(), taskUUID, "")
				ok(t, err)
				if isLost(second) {
					t.Errorf("got %v, want the second hold kept", second.Err())
				}
				if hold.Until != nil || hold.Fence != second.Fence() {
					t.Errorf("the second hold has end %v and fence %v, want no end and fence %v", hold.Until, hold.Fence, second.Fence())
				}
			})
		})
	}
}

func TestHeldDoesNotResumeItsSuccessor(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		first := holdTask(t, c, client.HoldOptions{Fenced: true})
		ok(t, r.nodes[0].EndHolds())
		holdTask(t, r.connect(t), client.HoldOptions{}).Abandon()
		ok(t, r.nodes[0].EndHolds())
		time.Sleep(time.Minute)
		if !isLost(first) || r.has(taskUUID) {
			t.Errorf("got lost %v and a claim %v, want true and false", isLost(first), r.has(taskUUID))
		}
	})
}

func TestHeldKeepsItsClaimThroughResumeAndRewrite(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		h := holdTask(t, c, client.HoldOptions{Fenced: true})
		ok(t, r.nodes[0].EndHolds())
		time.Sleep(time.Minute)
		claim := must(c.Consumer(t.Context(), taskUUID))(t)
		must(c.Claim(t.Context(), wire.ConsumerClaim{UUID: taskUUID, Allocations: claim.Allocations}))(t)
		time.Sleep(time.Minute)
		if isLost(h) {
			t.Fatalf("got %v, want the hold to go on", h.Err())
		}
		if err := h.Release(t.Context()); err != nil || r.has(taskUUID) {
			t.Errorf("Release: got %v and a claim %v, want neither", err, r.has(taskUUID))
		}
	})
}

func TestOfferIsTakenOrRevoked(t *testing.T) {
	for _, takenFirst := range []bool{true, false} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			h := holdTask(t, c, client.HoldOptions{})
			offer, complete := h.Offer()
			if !complete {
				t.Fatalf("got the incomplete offer %+v", offer)
			}
			var revokeErr error
			if !takenFirst {
				revokeErr = h.Revoke(t.Context(), offer)
			}
			taken, takeErr := r.connect(t).TakeOver(t.Context(), offer, wire.FindClaim{}, client.HoldOptions{})
			winner, winnerErr, loserErr := h, revokeErr, takeErr
			if takenFirst {
				winner, winnerErr = taken, takeErr
				loserErr = h.Revoke(t.Context(), offer)
			}
			if winnerErr != nil || client.CodeOf(loserErr) != wire.CodeConflict {
				t.Fatalf("taken first: %v: got %v and then %v, want nil and a conflict", takenFirst, winnerErr, loserErr)
			}
			if err := winner.Release(t.Context()); err != nil || r.has(taskUUID) {
				t.Errorf("taken first: %v: Release: got %v and a claim %v, want neither", takenFirst, err, r.has(taskUUID))
			}
		})
	}
}

// Every submitted job starts with a takeover, so its cost must not grow with the cluster's history.
func TestTakeoverRequestsNoEarlierChanges(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		offer, _ := holdTask(t, c, client.HoldOptions{}).Offer()
		var body bytes.Buffer
		r.fail(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
			q.Body = io.NopCloser(io.TeeReader(q.Body, &body))
			store.ServeHTTP(w, q)
		})
		taken := must(r.connect(t).TakeOver(t.Context(), offer, wire.FindClaim{}, client.HoldOptions{}))(t)
		defer taken.Abandon()

		var renewal wire.RenewRequest
		ok(t, json.Unmarshal(body.Bytes(), &renewal))
		// Without the field, a node that lags behind may leave out the claim's state.
		if renewal.LossesAfter == nil || *renewal.LossesAfter < c.Index() {
			t.Errorf("got the renewal %s, want losses_after of at least %d", &body, c.Index())
		}
	})
}

// After a restore, the client follows the new cluster, whose claim may have the offer's holder again.
func TestOfferIsNotRevokedInAnotherCluster(t *testing.T) {
	holding(t, func(t *testing.T, _ *renewing, c *client.Client) {
		h := holdTask(t, c, client.HoldOptions{})
		offer, _ := h.Offer()
		offer.Cluster = "0190b3a4-0000-7000-8000-00000000dead"
		if err := h.Revoke(t.Context(), offer); client.CodeOf(err) != wire.CodeClusterMismatch {
			t.Errorf("got %v, want %s", err, wire.CodeClusterMismatch)
		}
	})
}

func TestHeldAcceptsTheContextOfItsHold(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		ctx := client.WithRequestID(t.Context(), requestIDOfNow())
		h := must(c.Hold(ctx, gpus(1), client.HoldOptions{}))(t)
		if endErr, err := h.SetEnd(ctx, time.Hour), h.Release(ctx); endErr != nil || err != nil || r.has(h.Chosen().Consumer) {
			t.Errorf("got %v from SetEnd and %v from Release, want the claim released", endErr, err)
		}
	})
}
