package tracing

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// A batch is retried after a temporary failure, but not after a rejection.
func TestUploadRetries(t *testing.T) {
	batch := []*tracepb.ResourceSpans{{}}
	for name, c := range map[string]struct {
		statuses []int // 0 aborts the connection
		fails    bool
	}{
		"a restart":       {[]int{0, 503, 502, 429, 200}, false},
		"a refusal":       {[]int{400}, true},
		"a path too many": {[]int{404}, true},
	} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			status := c.statuses[requests.Add(1)-1]
			if status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(status)
		}))
		client := newCollector(server.URL, Config{})
		client.initialBackoff = time.Millisecond
		if err := client.UploadTraces(t.Context(), batch); (err != nil) != c.fails || int(requests.Load()) != len(c.statuses) {
			t.Errorf("%s: %v after %d requests", name, err, requests.Load())
		}
		server.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		if err := client.UploadTraces(ctx, batch); err == nil {
			t.Errorf("%s: a batch went to nobody", name)
		}
		cancel()
	}
}
