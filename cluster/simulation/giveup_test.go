package simulation

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// oneGPU is a cluster with a single GPU, seen through one of its nodes.
type oneGPU struct {
	*gateway
	via []*simNode
	c   *client.Client
}

// withOneGPU runs f once for each node, so that it covers the leader and the followers. f must leave the GPU free.
func withOneGPU(t *testing.T, f func(oneGPU)) {
	withGateway(t, 1, func(g *gateway) {
		for i := range g.nodes {
			o := oneGPU{gateway: g, via: g.nodes[i : i+1]}
			o.c = g.newClient(func(r *http.Request) (*http.Response, error) {
				time.Sleep(time.Millisecond) // polls get ever shorter before a deadline, and must still advance the time
				return g.deliver(r)
			}, o.via)
			defer o.c.Close()
			if i == 0 {
				g.addMachines(o.c, 1, 1)
				time.Sleep(waitqueue.RebuildFor)
			}
			f(o)
		}
	})
}

// take fails unless the GPU is free and not reserved.
func (o oneGPU) take(when string) *client.Held {
	o.t.Helper()
	held, err := o.c.Hold(o.t.Context(), find("PGPU", 1), client.HoldOptions{})
	if err != nil {
		o.t.Fatalf("%s: got %v, want the GPU", when, err)
	}
	return held
}

func (o oneGPU) release(held *client.Held) {
	o.t.Helper()
	if err := held.Release(o.t.Context()); err != nil {
		o.t.Fatal(err)
	}
}

// queueOnce waits until its first response, and then cancels the wait with a cause.
func (o oneGPU) queueOnce(ticket string, cause error) (last wire.Waiting) {
	ctx, cancel := context.WithCancelCause(o.t.Context())
	defer cancel(nil)
	f := gpus(1)
	f.Ticket = ticket
	_, err := o.c.ClaimInTurn(ctx, f, -1, func(w wire.Waiting) {
		last = w
		cancel(cause)
	})
	if !errors.Is(err, context.Canceled) {
		o.t.Fatalf("got %v, want a canceled wait", err)
	}
	return last
}

func TestGivingUpReservesNothing(t *testing.T) {
	withOneGPU(t, func(o oneGPU) {
		calls := map[string]func(context.Context){
			"Hold":        func(ctx context.Context) { o.c.Hold(ctx, find("PGPU", 1), client.HoldOptions{Wait: -1}) },
			"ClaimInTurn": func(ctx context.Context) { o.c.ClaimInTurn(ctx, gpus(1), time.Hour, nil) },
			"ClaimFound": func(ctx context.Context) {
				f := gpus(1)
				f.WaitSeconds = 60
				for {
					result, err := o.c.ClaimFound(ctx, f)
					if err != nil {
						return
					}
					f.Ticket = result.Waiting.Ticket
				}
			},
		}
		held := o.take("at first")
		for name, call := range calls {
			for _, after := range []time.Duration{20 * time.Millisecond, time.Second} { // without and with a ticket
				ctx, cancel := context.WithTimeout(o.t.Context(), after)
				call(ctx)
				cancel()
				o.release(held)
				held = o.take("after the deadline of " + name)

				ctx, cancel = context.WithCancel(o.t.Context())
				time.AfterFunc(after, cancel)
				call(ctx)
				o.release(held)
				held = o.take("after the cancellation of " + name)
			}
		}
		o.release(held)
	})
}

func TestGivingUpKeepsTicket(t *testing.T) {
	withOneGPU(t, func(o oneGPU) {
		held := o.take("at first")
		ticket := o.queueOnce("", nil).Ticket
		o.queueOnce("", jobid.Interruption("a job changes its request"))
		if got := o.queueOnce("", nil).Ahead; got != 1 {
			o.t.Errorf("a newcomer has %d claims ahead, want only the interrupted job", got)
		}
		if got := o.queueOnce(ticket, nil).Ahead; got != 0 {
			o.t.Errorf("the first ticket has %d claims ahead, want 0", got)
		}
		o.release(held)
		time.Sleep(2 * waitqueue.ExpireAfter)
	})
}

func TestDepartureOvertakesRequest(t *testing.T) {
	withOneGPU(t, func(o oneGPU) {
		ctx, cancel := context.WithCancel(o.t.Context())
		defer cancel()
		var delayed *http.Request
		c := o.newClient(func(r *http.Request) (*http.Response, error) {
			if delayed != nil {
				return o.deliver(r)
			}
			delayed = requestCloner(r)(o.t.Context())
			cancel()
			return nil, ctx.Err()
		}, o.via)
		defer c.Close()
		_, err := c.Hold(ctx, find("PGPU", 1), client.HoldOptions{Wait: -1})
		e, ok := errors.AsType[*client.Error](err)
		if !ok || !e.IsUnknown() || e.RequestID == "" {
			o.t.Fatalf("got %v, want an unknown outcome with a request ID", err)
		}
		o.deliver(delayed)
		o.release(o.take("after the delayed request"))
		held, err := c.Hold(client.WithRequestID(o.t.Context(), e.RequestID), find("PGPU", 1), client.HoldOptions{Wait: time.Second})
		if err != nil {
			o.t.Fatalf("the retry: got %v, want the GPU", err)
		}
		o.release(held)
	})
}

func TestClaimArrivesTooLate(t *testing.T) {
	withOneGPU(t, func(o oneGPU) {
		// tooLate cancels a call when its claim is made, and returns the request ID in its error.
		tooLate := func(id string, call func(context.Context, *client.Client) error) string {
			ctx, cancel := context.WithCancel(client.WithRequestID(o.t.Context(), id))
			defer cancel()
			c := o.newClient(func(r *http.Request) (*http.Response, error) {
				resp, err := o.deliver(r)
				if r.URL.Path != "/v1/claims" {
					return resp, err
				}
				cancel()
				return nil, ctx.Err()
			}, o.via)
			defer c.Close()
			err := call(ctx, c)
			e, ok := errors.AsType[*client.Error](err)
			if !ok || !e.IsUnknown() || !errors.Is(err, context.Canceled) {
				o.t.Fatalf("got %v, want a cancellation with an unknown outcome", err)
			}
			return e.RequestID
		}
		f := find("PGPU", 1)
		f.LeaseSeconds = 30
		wantReplay := func(id string) {
			o.t.Helper()
			result, err := o.c.ClaimInTurn(client.WithRequestID(o.t.Context(), id), f, -1, nil)
			if err != nil || !result.Replayed || len(result.Chosen[0].Allocations) != 1 {
				o.t.Fatalf("the retry: got %+v and %v, want the first claim", result, err)
			}
			o.c.Release(o.t.Context(), result.Chosen[0].Consumer)
		}
		for _, wait := range []time.Duration{0, -1} {
			hold := func(ctx context.Context, c *client.Client) error {
				_, err := c.Hold(ctx, f, client.HoldOptions{Wait: wait})
				return err
			}
			if id := tooLate("", hold); id != "" {
				o.t.Errorf("got the request ID %s of a released claim, want none", id)
			}
			o.release(o.take("after a late hold"))
			id, _ := client.NewRequestID()
			wantReplay(tooLate(id, hold))
		}
		claim := func(ctx context.Context, c *client.Client) error {
			_, err := c.ClaimInTurn(ctx, f, -1, nil)
			return err
		}
		if id := tooLate("", claim); id != "" {
			o.t.Errorf("got the request ID %s of a released claim, want none", id)
		}
		o.release(o.take("after a late claim"))
		id, _ := client.NewRequestID()
		wantReplay(tooLate(id, claim))
	})
}
