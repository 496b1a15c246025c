package api

import (
	"net/http"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// A request's timeout is the smaller of the client's and the server's.
func TestRequestTimeoutHeader(t *testing.T) {
	s := &server{timeout: 10 * time.Second}
	for given, want := range map[string]time.Duration{
		"": 10 * time.Second, "2500": 2500 * time.Millisecond, "20000": 10 * time.Second,
		"0": 10 * time.Second, "-1": 10 * time.Second, "1s": 10 * time.Second, "99999999999999999999": 10 * time.Second,
	} {
		r := &http.Request{Header: http.Header{wire.HeaderTimeout: {given}}}
		if got := s.requestTimeout(r.Header.Get(wire.HeaderTimeout)); got != want {
			t.Errorf("%q: %v, want %v", given, got, want)
		}
	}
}
