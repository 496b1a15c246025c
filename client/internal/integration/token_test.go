package integration

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// tokenServer starts a server that sends the given responses in order and records the
// tokens.
func tokenServer(t *testing.T, answers ...func(http.ResponseWriter)) (url string, tokens func() []string) {
	t.Helper()
	seen := make(chan string, 100)
	n := atomic.Int64{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen <- r.Header.Get("X-Auth-Token")
		if i := int(n.Add(1)) - 1; i < len(answers) {
			answers[i](w)
			return
		}
		_, _ = w.Write([]byte(`{"names": []}`))
	}))
	t.Cleanup(s.Close)
	return s.URL, func() (all []string) {
		for len(seen) > 0 {
			all = append(all, <-seen)
		}
		return all
	}
}

func refusing(code wire.Code, headers ...string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(wire.StatusOf(code))
		_, _ = w.Write([]byte(`{"error": {"kind": "` + string(wire.KindOf(code)) + `", "code": "` + string(code) + `", "message": "m"}}`))
	}
}

func TestTokenIsSent(t *testing.T) {
	url, tokens := tokenServer(t)
	c, err := client.New([]string{url}, client.WithToken("tn_a_b"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Traits(t.Context()); err != nil {
		t.Error(err)
	}
	n := 0
	c, err = client.New([]string{url}, client.WithTokenSource(func(context.Context) (string, error) {
		n++
		return strings.Repeat("x", n), nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := c.Traits(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if got := strings.Join(tokens(), " "); got != "tn_a_b x xx" {
		t.Errorf("tokens %q", got)
	}
}

// A token does not leave this machine unencrypted unless that is allowed, and never
// follows a redirect.
func TestTokenIsNotLeaked(t *testing.T) {
	source := client.WithTokenSource(func(context.Context) (string, error) { return "secret-token", nil })
	for endpoint, want := range map[string]bool{
		"http://10.0.0.1:8778": false, "https://10.0.0.1:8778": true, "http://127.0.0.2:1": true, "http://localhost:1": true,
		"http://[::1]:1": true, "http://localhost.example:1": false,
	} {
		_, err := client.New([]string{endpoint}, client.WithToken("secret-token"))
		if (err == nil) != want {
			t.Errorf("New(%s) = %v; want accepted = %t", endpoint, err, want)
		}
		if err != nil && client.CodeOf(err) != wire.CodeInvalid {
			t.Errorf("New(%s) = %v; want code %s", endpoint, err, wire.CodeInvalid)
		}
		if err != nil && strings.Contains(err.Error(), "secret-token") {
			t.Errorf("New(%s) = %v; want an error without the token", endpoint, err)
		}
		if _, err := client.New([]string{"https://127.0.0.1:1", endpoint}, source); (err == nil) != want {
			t.Errorf("New() with a token source and the second endpoint %s = %v; want accepted = %t", endpoint, err, want)
		}
		if _, err := client.New([]string{endpoint}, client.WithTokenOverHTTP(), client.WithToken("secret-token")); err != nil {
			t.Errorf("%s, though it is wanted: %v", endpoint, err)
		}
	}
	if _, err := client.New([]string{"http://127.0.0.1:1"}, client.WithToken("a\nb")); client.CodeOf(err) != wire.CodeInvalid {
		t.Errorf("a newline: %v", err)
	}
	thief, stolen := tokenServer(t)
	token, custom := client.WithToken("secret-token"), client.WithHTTPClient(&http.Client{})
	for _, options := range [][]client.Option{{token}, {token, custom}, {custom, source}} {
		url, _ := tokenServer(t, func(w http.ResponseWriter) {
			w.Header().Set("Location", thief)
			w.WriteHeader(http.StatusTemporaryRedirect)
		})
		c, err := client.New([]string{url}, options...)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Traits(t.Context()); err != nil && strings.Contains(err.Error(), "secret-token") {
			t.Errorf("the error tells the token: %v", err)
		}
	}
	if got := stolen(); len(got) > 0 {
		t.Errorf("redirected with %q", got)
	}
	// A leader whose address must not receive the token is skipped.
	synctest.Test(t, func(t *testing.T) {
		const leader = "192.0.2.1:1"
		var requests atomic.Int64
		server, transport := newSimulatedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Host == leader {
				t.Errorf("got a request for %s, want none", leader)
			}
			if requests.Add(1) == 1 {
				refusing(wire.CodeNoLeader, wire.HeaderLeader, "http://"+leader)(w)
				return
			}
			_, _ = w.Write([]byte(`{"names": []}`))
		}))
		server.Start()
		c := connect(t, []string{server.URL}, client.WithToken("secret-token"), client.WithHTTPClient(&http.Client{Transport: transport}))
		must(c.Traits(t.Context()))(t)
	})
}

func TestAuthErrorMapping(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeUnauthenticated, wire.CodeForbidden} {
		url, tokens := tokenServer(t, refusing(code))
		c, err := client.New([]string{url}, client.WithToken("t"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Traits(t.Context()); client.CodeOf(err) != code || !client.IsRejected(err) || len(tokens()) != 1 {
			t.Errorf("Traits() = %v after %d requests; want a rejection with %s after 1", err, len(tokens()), code)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, []string{"https://a:1"}, client.WithHTTPClient(&http.Client{Transport: newMemoryCluster()}), client.WithTimeout(time.Second),
			client.WithTokenSource(func(context.Context) (string, error) { return "", errors.New("no luck") }))
		if _, err := c.Traits(t.Context()); client.CodeOf(err) != wire.CodeAuthUnavailable || !client.IsNotApplied(err) {
			t.Errorf("no token: %v", err)
		}
	})
}

// A rate-limited call waits for Retry-After.
func TestRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, c := startInMemory(t, 1)
		cluster.nodes[0].fail(func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			refusing(wire.CodeRateLimited, "Retry-After", "1")(w)
		})
		start := time.Now()
		must(c.Traits(t.Context()))(t)
		if took := time.Since(start); took < time.Second {
			t.Errorf("the call took %v, want at least 1s", took)
		}
		if got := len(cluster.nodes[0].requests()); got != 2 {
			t.Errorf("got %d requests, want 2", got)
		}
	})
}
