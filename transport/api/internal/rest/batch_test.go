package rest

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestBlockedWriteDelaysOthersBriefly(t *testing.T) {
	for handsOver, want := range map[bool]time.Duration{true: 0, false: maxSerialTime} {
		synctest.Test(t, func(t *testing.T) {
			start, second := time.Now(), make(chan struct{})
			tasks := []batchTask{{isWrite: true}, {isWrite: true, serve: func() { close(second) }}}
			tasks[0].serve = func() {
				if handsOver {
					tasks[0].handOver()
				}
				<-second
			}
			serveTasks(newWorkerPool(), tasks)
			defer time.Sleep(workerLifetime) // synctest fails if a worker remains
			if got := time.Since(start); got != want {
				t.Errorf("handsOver %v: the second write waited for %v, want %v", handsOver, got, want)
			}
		})
	}
}

// A request's timeout is the smaller of the client's and the server's.
func TestRequestTimeoutHeader(t *testing.T) {
	s := &Server{Timeout: 10 * time.Second}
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
