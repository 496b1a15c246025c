package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// sharedNode responds at once, except to requests for "slow", which hang, and for "short", which
// run out of the node's time. A backup sends three bytes, and then hangs if stalls is set.
// A watch sends nothing.
type sharedNode struct {
	idle   time.Duration // of each connection
	stalls bool
	closed atomic.Int32
}

func (n *sharedNode) CloseIdleConnections() { n.closed.Add(1) }

func (n *sharedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{Reused: true, IdleTime: n.idle})
	resp := &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Body: io.NopCloser(strings.NewReader("{}"))}
	switch r.URL.Path {
	case "/v1/providers/slow":
		<-ctx.Done()
		return nil, ctx.Err()
	case "/v1/providers/short":
		resp.StatusCode = http.StatusServiceUnavailable
		resp.Body = io.NopCloser(strings.NewReader(`{"error":{"kind":"not_applied","code":"deadline"}}`))
	case "/v1/providers/large":
		resp.Body = io.NopCloser(strings.NewReader("{}" + strings.Repeat(" ", maxBatchedResponseBytes)))
	case "/v1/watch":
		body, w := io.Pipe()
		context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
		resp.Body = body
	case "/v1/backup":
		body, w := io.Pipe()
		context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
		go func() {
			for range 3 {
				_, _ = w.Write([]byte{0}) // the reader reports a failure
			}
			if !n.stalls {
				_ = w.Close()
			}
		}()
		resp.Body = body
	}
	return resp, nil
}

type slowWriter struct{}

func (slowWriter) Write(b []byte) (int, error) {
	time.Sleep(2 * defaultAttemptTimeout)
	return len(b), nil
}

func TestOneCallerDoesNotAffectOthers(t *testing.T) {
	read := func(c *Client, name string, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := c.Provider(ctx, name)
		return err
	}
	besideReader := func(c *Client) error {
		time.AfterFunc(time.Millisecond, func() { _ = read(c, "fast", time.Second) })
		return read(c, "slow", 5*time.Second)
	}
	for name, test := range map[string]struct {
		node          *sharedNode
		call          func(*Client) error
		want          error
		drops, avoids bool // the connections, and the endpoint
	}{
		"deadline in a stream": {node: &sharedNode{stalls: true}, want: context.DeadlineExceeded, call: func(c *Client) error {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			return c.Backup(ctx, io.Discard)
		}},
		"slow reader of a stream": {node: &sharedNode{}, call: func(c *Client) error { return c.Backup(context.Background(), slowWriter{}) }},
		"very short deadline":     {node: &sharedNode{}, want: context.DeadlineExceeded, call: func(c *Client) error { return read(c, "slow", time.Millisecond) }},
		"short deadline at the node": {node: &sharedNode{}, want: context.DeadlineExceeded, call: func(c *Client) error {
			return read(c, "short", 10*time.Millisecond)
		}},
		"cancellation with a cause": {node: &sharedNode{}, want: context.Canceled, call: func(c *Client) error {
			ctx, cancel := context.WithCancelCause(context.Background())
			time.AfterFunc(2*minStall, func() { cancel(io.ErrNoProgress) })
			_, err := c.Provider(ctx, "slow")
			return err
		}},
		"deadline while others are served": {node: &sharedNode{}, want: context.DeadlineExceeded, call: besideReader},
		"connection that died while idle":  {node: &sharedNode{idle: time.Minute}, want: context.DeadlineExceeded, call: besideReader, drops: true},
		"only short deadlines, and no response": {node: &sharedNode{}, want: context.DeadlineExceeded, drops: true, avoids: true, call: func(c *Client) (err error) {
			for range 5 {
				err = read(c, "slow", minStall/5)
			}
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: test.node}))
				if err != nil {
					t.Fatal(err)
				}
				if err := test.call(c); !errors.Is(err, test.want) {
					t.Errorf("got %v, want %v", err, test.want)
				}
				if drops, avoids := test.node.closed.Load() > 0, c.endpoints.current.failures > 0; drops != test.drops || avoids != test.avoids {
					t.Errorf("connections dropped: %v, endpoint avoided: %v; want %v and %v", drops, avoids, test.drops, test.avoids)
				}
			})
		})
	}
}

// Whatever silenced a watch may have cut the idle connections too, and HTTP/2 would use the same one again.
func TestSilentWatchReplacesConnections(t *testing.T) {
	for _, attemptTimeout := range []time.Duration{time.Second, watchIdleTimeout, defaultAttemptTimeout} {
		synctest.Test(t, func(t *testing.T) {
			node := &sharedNode{}
			c, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: node}), WithAttemptTimeout(attemptTimeout))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range c.Watch(ctx, WatchOptions{OnConnection: func(error) { cancel() }}) {
			}
			if drops, avoids := node.closed.Load() > 0, c.endpoints.current.failures > 0; !drops || !avoids {
				t.Errorf("attempt timeout %v: connections dropped: %v, endpoint avoided: %v; want both", attemptTimeout, drops, avoids)
			}
		})
	}
}

// A node that turns a batch away has executed none of its calls. But it can also report busy after it has executed them.
func TestOutcomeOfFailedBatch(t *testing.T) {
	for code, wantUnknown := range map[Code]bool{wire.CodeAuthUnavailable: false, wire.CodeNotReady: false, wire.CodeBusy: true} {
		synctest.Test(t, func(t *testing.T) {
			c, err := New([]string{"node:1"}, WithBatching(true), WithHTTPClient(&http.Client{Transport: roundTripFunc(func(*http.Request) (*http.Response, error) {
				time.Sleep(time.Millisecond)
				return &http.Response{
					StatusCode: http.StatusServiceUnavailable, ContentLength: -1, Header: http.Header{http.CanonicalHeaderKey(wire.HeaderCluster): {"c"}},
					Body: io.NopCloser(strings.NewReader(`{"error":{"kind":"not_applied","code":"` + string(code) + `"}}`)),
				}, nil
			})}), WithTimeout(time.Second))
			if err != nil {
				t.Fatal(err)
			}
			const writes = 3 * maxUnbatched
			errs, unknown := startWrites(t.Context(), c, "a", writes), 0
			for range writes {
				if !IsNotApplied(<-errs) {
					unknown++
				}
			}
			if (unknown > 0) != wantUnknown {
				t.Errorf("%s: %d writes have an unknown outcome, want some: %v", code, unknown, wantUnknown)
			}
		})
	}
}

func TestListingResolvesAggregateOnce(t *testing.T) {
	lookups, pages := 0, 0
	c, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
		body := `{"providers":[]}`
		if r.URL.Path == "/v1/aggregates" {
			lookups, body = lookups+1, `{"aggregates":[{"uuid":"00000000-0000-4000-8000-000000000001"}]}`
		} else if pages++; pages < 3 {
			body = `{"providers":[{}],"next":"` + strconv.Itoa(pages) + `"}`
		}
		return &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Body: io.NopCloser(strings.NewReader(body))}, nil
	})}))
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range c.Providers(t.Context(), ProviderFilter{MemberOf: "pool"}) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if lookups != 1 || pages != 3 {
		t.Errorf("got %d lookups for %d pages, want 1 for 3", lookups, pages)
	}
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestLargeObjectIsNotBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New([]string{"node:1"}, WithBatching(true), WithHTTPClient(&http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == batchPath {
				t.Error("got a batch, want single requests")
			}
			time.Sleep(time.Millisecond)
			return (&sharedNode{}).RoundTrip(r)
		})}))
		if err != nil {
			t.Fatal(err)
		}
		read := func() { _, _ = c.Provider(t.Context(), "large") }
		read()
		for range 20 {
			go read()
		}
		time.Sleep(time.Second)
	})
}

func TestInvalidClaimIsNotRenewedWithOthers(t *testing.T) {
	c := takes(0).connect(t)
	h := c.WatchClaim(ClaimDetails{}, HoldOptions{})
	if !errors.Is(h.Err(), ErrInvalid) || len(c.renewer.holds) != 0 {
		t.Errorf("got %v and %d holds to renew, want an invalid claim and none", h.Err(), len(c.renewer.holds))
	}
	<-h.Lost()
}

// An errgroup cancels its context with the first error, which belongs to another call.
func TestCauseDoesNotChangeTheOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		errs := startWrites(ctx, takes(time.Hour).connect(t, WithBatching(true)), "a", maxUnbatched+1)
		cause := &ConflictError{err: errorf(wire.CodeConflict, "", "")}
		cancel(cause)
		for range maxUnbatched + 1 {
			err := <-errs
			for target, want := range map[error]bool{ErrOutcomeUnknown: true, context.Canceled: true, cause: true, ErrRejected: false, ErrConflict: false} {
				if got := errors.Is(err, target); got != want {
					t.Errorf("errors.Is(%v, %v) = %v, want %v", err, target, got, want)
				}
			}
			if _, got := errors.AsType[*ConflictError](err); got {
				t.Errorf("%v is a *ConflictError, want none", err)
			}
		}
	})
}
