package api

import (
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// Each GET route sends every media type that the document gives it. All other routes send JSON.
func TestDocumentHasTheMediaTypes(t *testing.T) {
	const consumer = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
	s := newTestServer(t, newNode(), Config{})
	doRequest(t, s, "POST", "/v1/providers", `{"name": "host"}`)
	d := readDocument(t)
	for path, methods := range d.Paths {
		for _, documented := range slices.Sorted(maps.Keys(methods["get"].Responses["200"].Content)) {
			r := httptest.NewRequest("GET", strings.NewReplacer("{p}", "host", "{uuid}", consumer).Replace(path), nil)
			r.Header.Set("Accept", documented)
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			got, parameters, _ := strings.Cut(w.Header().Get("Content-Type"), ";")
			if got != documented {
				t.Errorf("GET %s: got status %d with %s, want %s", path, w.Code, got, documented)
			}
			if strings.HasPrefix(got, "text/") && !strings.Contains(parameters, "charset=utf-8") {
				t.Errorf("GET %s: got %s with the parameters %q, want charset=utf-8", path, got, parameters)
			}
		}
	}
}
