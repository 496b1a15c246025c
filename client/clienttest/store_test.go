package clienttest_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

func connect(t *testing.T, endpoints []string, o ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(endpoints, o...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// What a fault that lasts is to the caller, and whether the change was made. In
// memory the client's half a minute of attempts takes no time.
func TestFaults(t *testing.T) {
	for name, c := range map[string]struct {
		fault clienttest.Fault
		kind  wire.Kind
		made  bool
	}{
		"not applied":  {clienttest.NotApplied, wire.NotApplied, false},
		"lost request": {clienttest.LostRequest, wire.Unknown, false},
		"lost answer":  {clienttest.LostAnswer, wire.Unknown, true},
		"refused":      {clienttest.Refuse(wire.CodeForbidden), wire.Rejected, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := clienttest.InMemory()
				to := connect(t, []string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
				store.Always(c.fault)
				_, err := to.CreateProvider(t.Context(), wire.CreateProvider{Name: "host"})
				e, ok := errors.AsType[*client.Error](err)
				if !ok || e.Kind != c.kind {
					t.Fatalf("error %v, want %s", err, c.kind)
				}
				store.Always(nil)
				if _, err := to.Provider(t.Context(), "host"); (err == nil) != c.made || err != nil && client.CodeOf(err) != wire.CodeProviderNotFound {
					t.Errorf("made is to be %t: %v", c.made, err)
				}
			})
		})
	}
}

// Another node leads than before, and the client finds it.
func TestJoin(t *testing.T) {
	store := clienttest.New(t)
	other := store.Join()
	t.Cleanup(other.Close)
	c := connect(t, []string{store.URL})
	store.LoseLeader()
	store.Next(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		store.ServeHTTP(w, r)
		other.Lead()
	})
	if _, err := c.CreateTrait(t.Context(), "CUSTOM_A"); err != nil {
		t.Error(err)
	}
	if now, err := c.Cluster(t.Context()); err != nil || now.LeaderAPI != other.URL {
		t.Errorf("the leader is %+v, want %s: %v", now, other.URL, err)
	}
}

func TestHold(t *testing.T) {
	store := clienttest.New(t)
	c := connect(t, []string{store.URL})
	for _, givesUp := range []bool{true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		arrived, release := store.Hold()
		done := make(chan error, 1)
		go func() {
			_, err := c.CreateProvider(ctx, wire.CreateProvider{Name: "host"})
			done <- err
		}()
		<-arrived
		if n := store.Node.View().Tree.NumProviders(); n != 0 {
			t.Errorf("%d providers while the request is held", n)
		}
		if givesUp {
			cancel()
		} else {
			release()
		}
		if err := <-done; (err != nil) != givesUp {
			t.Errorf("gives up %t: %v", givesUp, err)
		}
		cancel()
	}
	if n := store.Node.View().Tree.NumProviders(); n != 1 {
		t.Errorf("%d providers, want 1", n)
	}
}

// The Placement API is there too, on the same state.
func TestPlacement(t *testing.T) {
	store := clienttest.New(t)
	for _, path := range []string{"/resource_providers", "/placement/resource_providers", "/readyz"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, store.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Auth-Token", "admin")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if answer.Body.Close(); answer.StatusCode != http.StatusOK {
			t.Errorf("%s: status %s; want 200", path, answer.Status)
		}
	}
}

func TestEndHolds(t *testing.T) {
	store := clienttest.New(t)
	c := connect(t, []string{store.URL})
	if _, err := c.Populate(t.Context(), host); err != nil {
		t.Fatal(err)
	}
	vcpu := client.Question{Groups: []client.Group{{Resources: map[string]int64{"VCPU": 1}}}}
	var held []string
	for _, f := range []client.FindClaim{{Question: vcpu, LeaseSeconds: 30}, {Question: vcpu, ForSeconds: 60}, {Question: vcpu}} {
		got, err := c.ClaimFound(t.Context(), f)
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, got.Chosen[0].Consumer)
	}
	if renewed, err := c.RenewHolds(t.Context(), held[:1]); err != nil || len(renewed.Gone) != 0 {
		t.Errorf("before the end: %+v, %v", renewed, err)
	}
	if err := store.EndHolds(); err != nil {
		t.Fatal(err)
	}
	if renewed, err := c.RenewHolds(t.Context(), held[:1]); err != nil || len(renewed.Gone) != 1 {
		t.Errorf("after the end: %+v, %v", renewed, err)
	}
	for i, consumer := range held {
		_, err := c.Consumer(t.Context(), consumer)
		if there := err == nil; there != (i == 2) {
			t.Errorf("claim %d: %v", i, err)
		}
	}
}
