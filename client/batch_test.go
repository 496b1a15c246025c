package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// scriptedNode is an http.RoundTripper that serves single calls and batches. Like
// a real node, it responds to a batch when the slowest call has completed.
type scriptedNode struct {
	// serve returns how long a call takes and its error code, if any.
	serve func(call wire.TogetherCall, timeout time.Duration) (time.Duration, wire.Code)

	mu       sync.Mutex
	paths    []string // of all calls
	batches  int
	canceled int // requests
}

func (n *scriptedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if trace := httptrace.ContextClientTrace(r.Context()); trace.WroteHeaders != nil {
		trace.WroteHeaders()
	}
	batch := wire.Together{Calls: []wire.TogetherCall{{Method: r.Method, Path: r.URL.RequestURI()}}}
	if r.URL.Path == batchPath {
		if err := json.NewDecoder(r.Body).Decode(&batch); err != nil {
			return nil, err
		}
	}
	ms, _ := strconv.Atoi(r.Header.Get(wire.HeaderTimeout))
	var parts wire.TogetherAnswers
	var slowest time.Duration
	n.mu.Lock()
	for _, call := range batch.Calls {
		took, code := n.serve(call, time.Duration(ms)*time.Millisecond)
		part := wire.TogetherAnswer{Status: http.StatusOK, Body: []byte("{}")}
		if code != "" {
			part.Status = wire.StatusOf(code)
			part.Body, _ = json.Marshal(wire.ErrorBody{Error: &wire.Error{Kind: wire.KindOf(code), Code: code}})
		}
		parts.Answers, slowest = append(parts.Answers, part), max(slowest, took)
		n.paths = append(n.paths, call.Path)
	}
	if r.URL.Path == batchPath {
		n.batches++
	}
	n.mu.Unlock()
	if !sleep.For(r.Context(), slowest) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.canceled++
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if r.URL.Path == batchPath {
		err := json.NewEncoder(w).Encode(parts)
		return w.Result(), err
	}
	w.WriteHeader(parts.Answers[0].Status)
	_, err := w.Write(parts.Answers[0].Body)
	return w.Result(), err
}

func (n *scriptedNode) counts() (paths string, batches, canceled int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Join(n.paths, " "), n.batches, n.canceled
}

func (n *scriptedNode) connect(t *testing.T, opts ...Option) *Client {
	t.Helper()
	c, err := New([]string{"node:1"}, append([]Option{WithHTTPClient(&http.Client{Transport: n})}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func takes(d time.Duration) *scriptedNode {
	return &scriptedNode{serve: func(wire.TogetherCall, time.Duration) (time.Duration, wire.Code) { return d, "" }}
}

// startWrites starts n writes, and returns when all are in flight or queued.
func startWrites(ctx context.Context, c *Client, name string, n int) <-chan error {
	errs := make(chan error, n)
	for range n {
		go func() {
			_, err := c.RemoveProvider(ctx, name)
			errs <- err
		}()
	}
	synctest.Wait()
	return errs
}

func TestBatchingOption(t *testing.T) {
	for name, test := range map[string]struct {
		opts    []Option
		batched bool
	}{
		"default with a custom client": {nil, false},
		"on":                           {[]Option{WithBatching(true)}, true},
		"off":                          {[]Option{WithBatching(false)}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := takes(time.Millisecond)
			errs := startWrites(t.Context(), node.connect(t, test.opts...), "a", 50)
			for range 50 {
				if err := <-errs; err != nil {
					t.Error(err)
				}
			}
			if _, batches, _ := node.counts(); batches > 0 != test.batched {
				t.Errorf("%s: %d batches", name, batches)
			}
		})
	}
}

// Without a majority, writes and linearizable reads block until their timeout.
// Stale reads must not notice, and a short deadline must get its own response.
func TestUnrelatedCallsDoNotShareBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &scriptedNode{serve: func(call wire.TogetherCall, timeout time.Duration) (time.Duration, wire.Code) {
			if strings.Contains(call.Path, "consistency=stale") || strings.HasSuffix(call.Path, "index=0") {
				return time.Millisecond, ""
			}
			return timeout, wire.CodeNoLeader
		}}
		c := node.connect(t, WithBatching(true))
		var wg sync.WaitGroup
		start, session := time.Now(), WithConsistency(t.Context(), wire.Session)
		for range 100 {
			wg.Go(func() { _, _ = c.RemoveProvider(t.Context(), "a") })
			wg.Go(func() { _, _ = c.Provider(t.Context(), "a") })
			wg.Go(func() { _, _ = c.Provider(WithMinIndex(session, 7), "a") })
			for _, ctx := range []context.Context{WithConsistency(t.Context(), wire.Stale), session} {
				wg.Go(func() {
					if _, err := c.Provider(ctx, "a"); err != nil || time.Since(start) >= maxQueueDelay {
						t.Errorf("a read that needs no majority returned %v after %v", err, time.Since(start))
					}
				})
			}
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := c.RemoveProvider(ctx, "a"); CodeOf(err) != wire.CodeNoLeader || time.Since(start) != time.Second {
					t.Errorf("a write with a deadline of 1s returned %v after %v", err, time.Since(start))
				}
			})
		}
		wg.Wait()
		if _, batches, _ := node.counts(); batches < 6 {
			t.Errorf("%d batches for six kinds of calls", batches)
		}
	})
}

func TestBatchedCallIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := takes(time.Second)
		c := node.connect(t, WithBatching(true))
		startWrites(t.Context(), c, "filler", maxUnbatched+1) // the last one occupies the sender
		queuedCtx, cancelQueued := context.WithCancel(t.Context())
		sentCtx, cancelSent := context.WithCancel(t.Context())
		queued, sent := startWrites(queuedCtx, c, "queued", 1), startWrites(sentCtx, c, "sent", 1)
		other := startWrites(t.Context(), c, "other", 1)

		start := time.Now()
		cancelQueued()
		wantError(t, <-queued, wire.NotApplied, wire.CodeDeadline)
		time.Sleep(maxQueueDelay) // the rest is sent without waiting for the earlier batch
		synctest.Wait()
		cancelSent()
		wantError(t, <-sent, wire.Unknown, wire.CodeOutcomeUnknown)
		if took := time.Since(start); took != maxQueueDelay {
			t.Errorf("the canceled calls returned after %v", took)
		}
		if err := <-other; err != nil {
			t.Errorf("a call in the same batch failed: %v", err)
		}
		if paths, batches, canceled := node.counts(); strings.Contains(paths, "queued") || batches != 2 || canceled != 0 {
			t.Errorf("%d batches, %d canceled requests, calls %s", batches, canceled, paths)
		}
	})
}

func TestAbandonedBatchIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := takes(time.Hour)
		c := node.connect(t, WithBatching(true))
		ctx, cancel := context.WithCancel(t.Context())
		startWrites(ctx, c, "a", 20)
		cancel()
		synctest.Wait()
		if _, batches, canceled := node.counts(); batches == 0 || canceled != batches+maxUnbatched {
			t.Errorf("%d batches, %d canceled requests", batches, canceled)
		}
		b := &c.endpoints.current.batcher
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.queues) != 0 {
			t.Errorf("%d queues remain", len(b.queues))
		}
	})
}

func TestRenewalsAndDifferentSearchesAreNotBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := takes(time.Millisecond)
		c := node.connect(t, WithBatching(true))
		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() { _, _ = c.RenewHolds(t.Context(), []string{"a"}) })
			wg.Go(func() {
				_, _ = c.ClaimFound(t.Context(), wire.FindClaim{Question: wire.Question{Below: strconv.Itoa(i)}})
			})
			wg.Go(func() { _, _ = c.ClaimInTurn(t.Context(), wire.FindClaim{}, time.Minute, nil) })
			wg.Go(func() { _, _ = c.RemoveProvider(WithDryRun(t.Context()), "a") })
		}
		wg.Wait()
		if paths, batches, _ := node.counts(); batches != 0 || len(strings.Fields(paths)) != 80 {
			t.Errorf("%d batches, calls %s", batches, paths)
		}
	})
}

// Equal searches share batches until one is refused, and delay no other write.
func TestEqualSearchesAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code wire.Code
		node := &scriptedNode{serve: func(call wire.TogetherCall, _ time.Duration) (time.Duration, wire.Code) {
			if call.Path == "/v1/claims" {
				return time.Second, code
			}
			return time.Millisecond, ""
		}}
		c := node.connect(t, WithBatching(true))
		var wg sync.WaitGroup
		search := func() {
			for i := range 20 {
				wg.Go(func() { _, _ = c.ClaimFound(t.Context(), wire.FindClaim{Name: strconv.Itoa(i)}) })
			}
		}
		for i, step := range []struct {
			code    wire.Code
			batched bool
		}{{"", true}, {wire.CodeNothingFits, true}, {wire.CodeNothingFits, false}, {"", false}, {"", true}} {
			code = step.code
			_, before, _ := node.counts()
			search()
			wg.Wait()
			if _, after, _ := node.counts(); after > before != step.batched {
				t.Errorf("round %d: got %d batches, want batching = %v", i, after-before, step.batched)
			}
		}

		search()
		start, errs := time.Now(), startWrites(t.Context(), c, "a", 20)
		for range 20 {
			if err := <-errs; err != nil || time.Since(start) >= time.Second {
				t.Errorf("a write beside searches of 1s returned %v after %v, want success before they end", err, time.Since(start))
			}
		}
		wg.Wait()
	})
}

func TestBatchRunsEveryTraceHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := takes(time.Millisecond).connect(t, WithBatching(true))
		var fired [30]atomic.Int32
		var wg sync.WaitGroup
		for i := range fired {
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{WroteHeaders: func() { fired[i].Add(1) }})
			wg.Go(func() { _, _ = c.Provider(ctx, "a") })
		}
		wg.Wait()
		for i := range fired {
			if n := fired[i].Load(); n != 1 {
				t.Errorf("the hook of call %d ran %d times", i, n)
			}
		}
	})
}

// Quick stale reads and quick failures do not hide the distance from other calls.
func TestDistantCallsDoNotWaitForEarlierOnes(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		node := &scriptedNode{serve: func(call wire.TogetherCall, _ time.Duration) (time.Duration, wire.Code) {
			switch {
			case strings.Contains(call.Path, "consistency=stale"):
				return 0, ""
			case strings.Contains(call.Path, "invalid"):
				return 0, wire.CodeInvalid
			}
			return roundTrip, ""
		}}
		c := node.connect(t, WithBatching(true))
		read := func() {
			start := time.Now()
			_, err := c.Provider(t.Context(), "a")
			if took, want := time.Since(start), roundTrip+time.Millisecond; err != nil || took > want {
				t.Errorf("a read returned %v after %v, want success within %v", err, took, want)
			}
		}
		read()
		for range 20 {
			_, _ = c.Provider(WithConsistency(t.Context(), wire.Stale), "a")
			_, _ = c.Provider(t.Context(), "invalid")
		}
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(read)
			time.Sleep(time.Millisecond)
		}
		wg.Wait()
	})
}

func TestBatchesHaveLimitsAndLoseNoCall(t *testing.T) {
	for _, c := range []struct{ calls, size, first int }{
		{wire.TogetherMax + 1, callOverheadBytes, min(wire.TogetherMax, maxBatchBytes/callOverheadBytes)},
		{11, maxBatchBytes / 10, 10},
		{10, maxBatchBytes/10 + 1, 9},
	} {
		q, r := &batchQueue{}, &request{body: make([]byte, c.size-callOverheadBytes)}
		for range c.calls {
			q.waiting = append(q.waiting, &batchedCall{ctx: t.Context(), request: r})
		}
		want := slices.Clone(q.waiting)
		var got []*batchedCall
		for b := q.takeBatch(); b != nil; b = q.takeBatch() {
			b.cancel(nil)
			if got == nil && len(b.calls) != c.first {
				t.Errorf("calls of %d bytes: the first batch has %d, want %d", c.size, len(b.calls), c.first)
			}
			got = append(got, b.calls...)
		}
		if !slices.Equal(got, want) || q.batched != c.calls {
			t.Errorf("calls of %d bytes: %d were taken and %d counted, want all %d in order", c.size, len(got), q.batched, c.calls)
		}
	}
}

// fixedResponse is an http.RoundTripper that gives every request the same response.
type fixedResponse struct {
	status int
	body   string
}

func (f fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.WriteHeader(f.status)
	_, err := w.WriteString(f.body)
	return w.Result(), err
}

func TestResponseToABatchReachesEachCall(t *testing.T) {
	const ok, limited = `{"status": 200, "body": {}}`, `{"status": 429, "body": {}, "retry_after": 3}`
	for _, c := range []struct {
		response fixedResponse
		want     string // for the second of two calls
	}{
		{fixedResponse{200, `{"answers": [` + ok + `,` + limited + `]}`}, "429 after 3"},
		{fixedResponse{200, `{"answers": [` + limited + `,` + ok + `]}`}, "200"},
		{fixedResponse{200, `{"answers": [` + ok + `]}`}, "error"},
		{fixedResponse{200, `{"answers": [` + ok + `,` + ok + `,` + ok + `]}`}, "error"},
		{fixedResponse{401, "{}"}, "401"},
		{fixedResponse{408, "{}"}, "408"},
		{fixedResponse{429, "{}"}, "429"},
		{fixedResponse{404, "{}"}, "alone"},
	} {
		client, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: c.response}))
		if err != nil {
			t.Fatal(err)
		}
		r := &request{method: http.MethodGet, path: "/v1/providers/a"}
		second := &batchedCall{ctx: t.Context(), request: r}
		q := &batchQueue{waiting: []*batchedCall{{ctx: t.Context(), request: r}, second}}
		client.sendBatch(client.endpoints.current, q.takeBatch(), "")
		got := strconv.Itoa(second.result.status)
		switch {
		case second.fallback:
			got = "alone"
		case second.result.err != nil:
			got = "error"
		case second.result.retryAfter != "":
			got += " after " + second.result.retryAfter
		}
		if got != c.want {
			t.Errorf("response %v: got %q for the second call, want %q", c.response, got, c.want)
		}
	}
}
