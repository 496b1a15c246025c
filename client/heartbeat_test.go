package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestHeartbeatWithUsageReachesOldNode(t *testing.T) {
	var accepted atomic.Int64
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "usage") {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"error": {"kind": "rejected", "code": "invalid", "message": "there is no field \"usage\" here", "field": "usage"}}`)
			return
		}
		accepted.Add(1)
		io.WriteString(w, `{"index": 1, "revision": 1}`)
	}))
	defer old.Close()
	c, err := New([]string{old.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.HeartbeatWithUsage(t.Context(), "gpu-1", time.Minute, []GPUSample{{Provider: "a"}}); err != nil || accepted.Load() == 0 {
		t.Errorf("%d heartbeats arrived: %v", accepted.Load(), err)
	}
}
