package plain

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// A request's context expires after the configured timeout.
func TestRequestTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	p := Listen(&http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		ended <- r.Context().Err()
	})}, l, time.Millisecond, func(*http.Request) bool { return true })
	defer p.Close() //nolint:errcheck // it ends with the test
	if _, err := io.WriteString(dial(t, l.Addr().String()), "GET / HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the request's context ended with %v; want %v", err, context.DeadlineExceeded)
	}
}
