package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// overloadedNode refuses its first request if refuse is set, and leaves all others unanswered.
type overloadedNode struct {
	refuse   atomic.Bool
	received atomic.Int64
}

func (n *overloadedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.refuse.Swap(false) {
		body := strings.NewReader(`{"error":{"kind":"not_applied","code":"busy"}}`)
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: io.NopCloser(body)}, nil
	}
	n.received.Add(1)
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func listProviders(ctx context.Context, c *Client) error {
	_, err := c.ProvidersPage(ctx, ProviderFilter{}, 0, "")
	return err
}

func callWithin(c *Client, timeout time.Duration, call func(context.Context, *Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return call(ctx, c)
}

func TestClientLimitsRequestsAfterOverload(t *testing.T) {
	const calls = 100
	claim := func(f FindClaim) func(context.Context, *Client) error {
		return func(ctx context.Context, c *Client) error {
			_, err := c.ClaimFound(ctx, f)
			return err
		}
	}
	renew := func(ctx context.Context, c *Client) error {
		_, err := c.RenewHolds(ctx, []string{"01900000-0000-7000-8000-000000000001"})
		return err
	}
	for name, tc := range map[string]struct {
		refusal  bool
		timeouts int
		pause    time.Duration
		call     func(context.Context, *Client) error
		want     int64
	}{
		"reads after a refusal":       {refusal: true, call: listProviders, want: minInFlight},
		"reads a little later":        {refusal: true, pause: limitDoubling, call: listProviders, want: 2 * minInFlight},
		"reads much later":            {refusal: true, pause: time.Hour, call: listProviders, want: calls},
		"reads after a few timeouts":  {timeouts: maxTimeouts - 1, call: listProviders, want: calls},
		"reads after many timeouts":   {timeouts: maxTimeouts, call: listProviders, want: minInFlight},
		"claims that do not wait":     {refusal: true, call: claim(FindClaim{Ticket: wire.TicketNew}), want: minInFlight},
		"claims that ask for a place": {refusal: true, call: claim(FindClaim{WaitSeconds: 5}), want: calls},
		"claims with a place":         {refusal: true, call: claim(FindClaim{Ticket: "earlier"}), want: calls},
		"renewals":                    {refusal: true, call: renew, want: calls},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := &overloadedNode{}
				c, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: node}))
				if err != nil {
					t.Fatal(err)
				}
				node.refuse.Store(tc.refusal)
				if tc.refusal {
					_ = callWithin(c, time.Millisecond, listProviders) // it fails
				}
				for range tc.timeouts {
					_ = callWithin(c, time.Second, listProviders) // likewise
				}
				time.Sleep(tc.pause)
				node.received.Store(0)
				results := make(chan error)
				for range calls {
					go func() { results <- callWithin(c, limitDoubling/2, tc.call) }()
				}
				synctest.Wait()
				if got := node.received.Load(); got != tc.want {
					t.Errorf("got %d requests at once, want %d", got, tc.want)
				}
				for range calls {
					if err := <-results; !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("got %v, want a call that tries until its deadline", err)
					}
				}
			})
		})
	}
}

// newClientAtItsLimit returns a client that holds back every limited request to node.
func newClientAtItsLimit(t *testing.T, node *overloadedNode) *Client {
	t.Helper()
	c, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: node}))
	if err != nil {
		t.Fatal(err)
	}
	l := &c.endpoints.current.pool.limiter
	l.markOverloaded()
	l.inFlight = minInFlight
	return c
}

func TestHoldThatWasHeldBackSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &overloadedNode{}
		c := newClientAtItsLimit(t, node)
		err := callWithin(c, limitDoubling/2, func(ctx context.Context, c *Client) error {
			_, err := c.Hold(ctx, FindClaim{}, HoldOptions{})
			return err
		})
		if sent := node.received.Load(); sent != 0 || !IsNotApplied(err) || CodeOf(err) != wire.CodeBusy {
			t.Errorf("got %d requests and %v, want none and busy, not applied", sent, err)
		}
	})
}

func TestOnlySurplusDialsAreCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const surplus = 5
		var l limiter
		var canceled atomic.Int64
		var releases []func(bool)
		for range minInFlight + surplus {
			ctx, release, err := l.acquire(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			cancelSurplusDial(ctx, func() { canceled.Add(1) })
			releases = append(releases, release)
		}
		l.markOverloaded()
		for _, release := range releases {
			release(true)
		}
		synctest.Wait()
		if got := canceled.Load(); got != surplus {
			t.Errorf("got %d canceled dials, want %d", got, surplus)
		}
	})
}

// The request of a canceled Hold may have made a claim, which would otherwise stay until its lease ends.
func TestDepartureIsNeverHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &overloadedNode{}
		c := newClientAtItsLimit(t, node)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		var leaving sync.WaitGroup
		leaving.Go(func() { c.leaveQueue(ctx, &queuePoll{claim: &FindClaim{Ticket: wire.TicketNew}, attempts: 1}, nil) })
		synctest.Wait()
		if got := node.received.Load(); got != 1 {
			t.Errorf("got %d departures at once, want 1", got)
		}
		leaving.Wait()
	})
}
