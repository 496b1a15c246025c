package lookup

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

// readCounter counts the pages of providers and the single providers that a client requests.
type readCounter struct {
	store          *clienttest.Store
	pages, fetches atomic.Int64
}

func (c *readCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case r.URL.Path == "/v1/providers":
		c.pages.Add(1)
	case strings.HasPrefix(r.URL.Path, "/v1/providers/"):
		c.fetches.Add(1)
	}
	return c.store.RoundTrip(r)
}

func TestNamesDoNotListALargeStore(t *testing.T) {
	t.Parallel()
	const wanted = MaxIndividual + 1
	for _, c := range []struct{ providers, wantPages, wantFetches int }{
		{providers: 100, wantPages: 1},
		{providers: 5000, wantPages: 2, wantFetches: wanted},
	} {
		counter := &readCounter{store: clienttest.New(t)}
		api, err := client.New([]string{counter.store.URL}, client.WithHTTPClient(&http.Client{Transport: counter}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(api.Close)
		var providers []client.PopulateProvider
		var uuids []string
		for i := range c.providers {
			uuids = append(uuids, uuid.NewString())
			providers = append(providers, client.PopulateProvider{UUID: uuids[i], Name: fmt.Sprint("p", i)})
		}
		if _, err := api.Populate(t.Context(), providers...); err != nil {
			t.Fatal(err)
		}

		first := c.providers - wanted
		names := Names(t.Context(), api, nil, uuids[first:]...)
		for _, p := range providers[first:] {
			if got := names.Name(p.UUID); got != p.Name {
				t.Errorf("%d providers: got the name %q, want %q", c.providers, got, p.Name)
			}
		}
		pages, fetches := int(counter.pages.Load()), int(counter.fetches.Load())
		if pages != c.wantPages || fetches != c.wantFetches {
			t.Errorf("%d providers: got %d pages and %d single reads, want %d and %d", c.providers, pages, fetches, c.wantPages, c.wantFetches)
		}
	}
}
