package placement

import (
	"context"
	"net/http"
	"testing"
)

// A search beyond the limit waits, and is then rejected with Retry-After.
func TestConcurrentSearchLimit(t *testing.T) {
	h := &handler{config: Config{searches: make(chan struct{}, 2)}}
	ctx, cancel := context.WithCancel(t.Context())
	c := &call{handler: h, ctx: ctx}
	for range 2 {
		if f := c.acquireSearchSlot(); f != nil {
			t.Fatalf("acquireSearchSlot() = %v; want a free slot", f)
		}
	}
	got := make(chan *apiError)
	go func() { got <- c.acquireSearchSlot() }()
	c.releaseSearchSlot()
	if f := <-got; f != nil {
		t.Fatalf("refused though there is room: %+v", f)
	}
	cancel() // instead of waiting for the timeout
	if f := c.acquireSearchSlot(); f == nil || f.status != http.StatusServiceUnavailable || f.retryAfter <= 0 {
		t.Errorf("one too many: %+v", f)
	}
}
