package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// Many of these numbers are converted to narrower types, in which they would mean something else.
func TestValuesOutOfRangeAreRejected(t *testing.T) {
	s := newTestServer(t, newNode(), Config{})
	serve := func(route, body string) string {
		method, path, _ := strings.Cut(route, " ")
		r := httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w.Body.String()
	}
	serve("POST populate", `{"providers": [{"name": "host", "inventories": {"VCPU": {"total": 8}}}]}`)
	const (
		id        = "c0000000-0000-4000-8000-000000000001"
		find      = `{"find": {"question": {"groups": [{"resources": {"VCPU": 1}}]}, "lease_seconds": 60, `
		sample    = `{"every_seconds": 10, "usage": {"gpus": [{"provider": "` + id + `", `
		stop      = `{"consumer": "` + id + `", "stop": {`
		heartbeat = "PUT providers/host/heartbeat"
	)
	for _, c := range []struct {
		route, body, field string
		values             []int64
	}{
		{"POST claims", find + `"wait_seconds": %d}}`, "find.wait_seconds", []int64{-1, wire.FindClaimWaitMax + 1}},
		{"POST claims", find + `"grace_seconds": %d}}`, "find.grace_seconds", []int64{-1, wire.ForSecondsMax + 1}},
		{heartbeat, `{"every_seconds": %d}`, "every_seconds", []int64{-1, wire.HeartbeatSecondsMax + 1}},
		{heartbeat, sample + `"memory_mib": %d}]}}`, "usage.gpus[0].memory_mib", []int64{-1, wire.MaxSampleMiB + 1}},
		{heartbeat, sample + `"memory_mib": 0, "utilization": %d}]}}`, "usage.gpus[0].utilization", []int64{-1, 101}},
		{"PUT providers/host/unclaimed", `{"uses": [{"pid": %d}]}`, "uses[0].pid", []int64{-1, 1 << 32}},
		{"POST holds/stops", stop + `"in_millis": 0, "pid": %d}}`, "stop.pid", []int64{-1, 1 << 32}},
		{"POST holds/stops", stop + `"in_millis": %d}}`, "stop.in_millis", []int64{-1, wire.ForSecondsMax*1000 + 1}},
		{"PUT consumers/" + id + "/hold", `{"keep_end": true, "for_seconds": %d}`, "keep_end", []int64{60}},
		{"PUT consumers/" + id + "/hold?holder=1", `{"keep_end": true, "for_seconds": %d}`, "keep_end", []int64{0}},
	} {
		for _, value := range c.values {
			got := serve(c.route, fmt.Sprintf(c.body, value))
			if !strings.Contains(got, `"invalid"`) || !strings.Contains(got, `"`+c.field+`"`) || strings.Contains(got, "missing") {
				t.Errorf("%s with %d: got %s, want an invalid %s", c.route, value, got, c.field)
			}
		}
	}
}

func TestChunkedBodyIsLimited(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/v1/providers", strings.NewReader(`{"name": "a"}`+strings.Repeat(" ", wire.BodyBytesMax)))
	r.Header.Set("Content-Type", "application/json")
	r.ContentLength = -1
	w := httptest.NewRecorder()
	newTestServer(t, newNode(), Config{}).ServeHTTP(w, r)
	if got := w.Body.String(); !strings.Contains(got, `"too_large"`) {
		t.Errorf("got %s, want too_large", got)
	}
}
