package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/transport/placement/placementtest"
)

func newPair(t *testing.T, o options, reference func(http.Handler) http.Handler) *pair {
	t.Helper()
	start := func(wrap func(http.Handler) http.Handler) string {
		handler, err := inProcess()
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(wrap(handler))
		t.Cleanup(server.Close)
		return server.URL
	}
	return &pair{
		comparison:   &comparison{options: o, known: map[string]int{}, kinds: map[string]int{}},
		referenceURL: start(reference),
		ours:         []string{start(func(h http.Handler) http.Handler { return h })},
		client:       newClient(),
	}
}

func TestServerAgreesWithItself(t *testing.T) {
	slowtest.Skip(t)
	p := newPair(t, options{seed: 7, steps: 2000, length: 40, all: true}, func(h http.Handler) http.Handler { return h })
	if err := p.run(t.Context(), []*pair{p}); err != nil {
		t.Errorf("seed 7: %v", err)
	}
}

// After an object is recreated, only higher generations are a known difference.
func TestOnlyHigherGenerations(t *testing.T) {
	for _, c := range []struct {
		reference, ours string
		known           bool
	}{
		{`{"generation":1,"resource_provider_generation":2}`, `{"generation":7,"resource_provider_generation":2}`, true},
		{`{"generation":0}`, `{"generation":7}`, false}, // just created
		{`{"generation":5}`, `{"generation":2}`, false},
		{`{"generation":1,"name":"a"}`, `{"generation":7,"name":"b"}`, false},
		{`{"used":1}`, `{"used":7}`, false},
	} {
		of := func(body string) placementtest.Response {
			return placementtest.Response{Status: http.StatusOK, Body: body}
		}
		if got := onlyHigher(step{}, of(c.reference), of(c.ours)); got != c.known {
			t.Errorf("%s and %s: known %v", c.reference, c.ours, got)
		}
	}
}

// A reference that mishandles a trait is detected, and the history shrinks to that request.
func TestADifferenceIsFoundAndShrunk(t *testing.T) {
	p := newPair(t, options{}, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/traits/CUSTOM_") && strings.HasSuffix(r.URL.Path, "_T") {
				w.WriteHeader(http.StatusTeapot)
				return
			}
			h.ServeHTTP(w, r)
		})
	})
	history := generatorOf(7, 0).history(40)
	found, err := p.play(t.Context(), history)
	if err != nil || found == nil {
		t.Fatalf("no difference (%v)", err)
	}
	short, found, err := p.shrink(t.Context(), history[:found.at+1], found)
	if err != nil {
		t.Fatal(err)
	}
	if len(short) != 1 || found.at != 0 || found.reference.Status != http.StatusTeapot {
		t.Errorf("%d steps are left, the difference at %d: %s", len(short), found.at, found)
	}
}
