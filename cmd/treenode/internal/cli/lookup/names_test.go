package lookup

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

// readCounter counts the lists of providers and the single providers that a client requests. A subtree is one page.
type readCounter struct {
	store          *clienttest.Store
	pages, fetches atomic.Int64
}

func (c *readCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case r.URL.Path == "/v1/providers", strings.HasSuffix(r.URL.Path, "/subtree"):
		c.pages.Add(1)
	case strings.HasPrefix(r.URL.Path, "/v1/providers/"):
		c.fetches.Add(1)
	}
	return c.store.RoundTrip(r)
}

func TestNamesDoNotListALargeStore(t *testing.T) {
	t.Parallel()
	const few, many = MaxIndividual + 1, 2 * maxFetches
	// The wanted providers are the last ones, and are the children of "host".
	for name, c := range map[string]struct {
		providers, wanted      int
		claims                 int // on each wanted provider, if more than one
		top                    string
		wantPages, wantFetches int
	}{
		"one provider, many claims":    {providers: 100, wanted: 1, claims: few, top: "host", wantFetches: 1},
		"small store":                  {providers: 100, wanted: few, wantPages: 1},
		"large store":                  {providers: 5000, wanted: few, wantPages: 1, wantFetches: few},
		"many, in one subtree":         {providers: 5000, wanted: many, top: "host", wantPages: 1},
		"too many to fetch one by one": {providers: 12_500, wanted: many, wantPages: 13},
	} {
		counter := &readCounter{store: clienttest.New(t)}
		api, err := client.New([]string{counter.store.URL}, client.WithHTTPClient(&http.Client{Transport: counter}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(api.Close)
		providers := []client.PopulateProvider{{Name: "host"}}
		var uuids []string
		for i := range c.providers {
			p := client.PopulateProvider{UUID: uuid.NewString(), Name: fmt.Sprint("p", i)}
			if i >= c.providers-c.wanted {
				p.Parent = "host"
				uuids = append(uuids, p.UUID)
			}
			providers = append(providers, p)
		}
		if _, err := api.Populate(t.Context(), providers...); err != nil {
			t.Fatal(err)
		}

		names := NamesBelow(t.Context(), api, c.top, slices.Repeat(uuids, max(1, c.claims))...)
		for _, p := range providers[len(providers)-c.wanted:] {
			if got := names.Name(p.UUID); got != p.Name {
				t.Errorf("%s: got the name %q, want %q", name, got, p.Name)
			}
		}
		pages, fetches := int(counter.pages.Load()), int(counter.fetches.Load())
		if pages != c.wantPages || fetches != c.wantFetches {
			t.Errorf("%s: got %d pages and %d single reads, want %d and %d", name, pages, fetches, c.wantPages, c.wantFetches)
		}
	}
}
