package lateclaims

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// One of holdBackEvery attempts is held back, for less than maxDelay.
	holdBackEvery = 3
	maxDelay      = 3 * time.Second
)

// network is an http.RoundTripper that holds back some attempts to claim.
type network struct {
	next      http.RoundTripper
	inFlight  sync.WaitGroup
	delivered atomic.Int64 // late attempts that got a response

	mu     sync.Mutex
	random *rand.Rand
}

// RoundTrip implements http.RoundTripper. The sender of an attempt that is held back gets either a broken connection or
// no response.
func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	n.mu.Lock()
	holdBack, silent := n.random.IntN(holdBackEvery) == 0, n.random.IntN(2) == 0
	delay := time.Duration(n.random.Int64N(int64(maxDelay)))
	n.mu.Unlock()
	if !holdBack || r.URL.Path != "/v1/claims" {
		return n.next.RoundTrip(r)
	}
	body, err := io.ReadAll(r.Body)
	if err := errors.Join(err, r.Body.Close()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), delay+callTimeout)
	late := r.Clone(ctx)
	late.Body = io.NopCloser(bytes.NewReader(body))
	n.inFlight.Go(func() {
		defer cancel()
		time.Sleep(delay)
		if resp, err := n.next.RoundTrip(late); err == nil {
			n.delivered.Add(1)
			_ = resp.Body.Close() // nobody waits for the response
		}
	})
	if silent {
		<-r.Context().Done()
		return nil, context.Cause(r.Context())
	}
	return nil, io.ErrUnexpectedEOF
}
