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
	for unknown, field := range map[string]string{"usage": "usage", "idle_seconds": "usage.gpus[0].idle_seconds"} {
		var accepted atomic.Value
		old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			body, _ := io.ReadAll(r.Body)
			if strings.Contains(string(body), unknown) {
				w.WriteHeader(http.StatusBadRequest)
				io.WriteString(w, `{"error": {"kind": "rejected", "code": "invalid", "message": "there is no such field here", "field": "`+field+`"}}`)
				return
			}
			accepted.Store(string(body))
			io.WriteString(w, `{"index": 1, "revision": 1}`)
		}))
		t.Cleanup(old.Close)
		c, err := New([]string{old.URL})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		_, err = c.HeartbeatWithUsage(t.Context(), "gpu-1", time.Minute, []GPUSample{{Provider: "a", IdleSeconds: 5}})
		if body, _ := accepted.Load().(string); err != nil || body == "" || strings.Contains(body, "memory_mib") == (unknown == "usage") {
			t.Errorf("a node without %s got %q, %v; want all that it knows", unknown, body, err)
		}
	}
}
