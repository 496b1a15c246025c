package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/memberlist"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// fakeMember is what responds at a host of a fakeNetwork. A host without a scheme uses https.
type fakeMember struct{ cluster, leader, members string }

// foreignCluster does not know the clients' token.
const foreignCluster = "foreign"

// electing is the leader of a member that can serve nothing.
const electing = "none"

// fakeNetwork is a transport on which unknown hosts drop all packets.
type fakeNetwork struct {
	t   *testing.T
	dir string

	mu    sync.Mutex
	hosts map[string]fakeMember
	calls []string // the hosts of all requests with a token
}

func onFakeNetwork(t *testing.T, test func(*testing.T, *fakeNetwork)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(t, &fakeNetwork{t: t, dir: t.TempDir(), hosts: map[string]fakeMember{}})
		time.Sleep(time.Minute) // virtual time, in which the probes end
	})
}

func urlsOf(hosts string) (urls []string) {
	for host := range strings.FieldsSeq(hosts) {
		if !strings.Contains(host, "://") {
			host = "https://" + host
		}
		urls = append(urls, host)
	}
	return urls
}

// set puts m at the hosts. The zero value turns them off.
func (n *fakeNetwork) set(hosts string, m fakeMember) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for host := range strings.FieldsSeq(hosts) {
		n.hosts[host] = m
	}
}

func (n *fakeNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	n.mu.Lock()
	m := n.hosts[r.URL.Host]
	if r.Header.Get(headerToken) != "" {
		n.calls = append(n.calls, r.URL.Host)
	}
	n.mu.Unlock()
	if m.cluster == "" {
		sleep.For(r.Context(), dialTimeout)
		return nil, os.ErrDeadlineExceeded
	}
	resp := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}")), Request: r}
	resp.Header = http.Header{wire.HeaderCluster: {m.cluster}, wire.HeaderLeader: urlsOf(m.leader)}
	if m.leader == electing {
		resp.StatusCode, resp.Header = http.StatusServiceUnavailable, http.Header{wire.HeaderCluster: {m.cluster}}
		resp.Body = io.NopCloser(strings.NewReader(`{"error":{"kind":"not_applied","code":"no_leader"}}`))
	}
	if want := r.Header.Get(wire.HeaderCluster); want != "" && want != m.cluster {
		resp.StatusCode = http.StatusConflict
	}
	if m.cluster == foreignCluster && r.Header.Get(headerToken) != "" {
		resp.StatusCode, resp.Header = http.StatusUnauthorized, http.Header{}
		resp.Body = io.NopCloser(strings.NewReader(`{"error":{"kind":"rejected","code":"unauthenticated"}}`))
		return resp, nil
	}
	if list := memberlist.New(urlsOf(m.members)); list.Version != r.Header.Get(memberlist.Header) {
		resp.Header.Set(memberlist.Header, list.Encoded)
	}
	return resp, nil
}

func (n *fakeNetwork) client(hosts string) *Client {
	c, err := New(urlsOf(hosts), WithHTTPClient(&http.Client{Transport: n}), WithToken("secret"), WithMemberCache(n.dir))
	if err != nil {
		n.t.Fatal(err)
	}
	return c
}

// call returns the hosts that a call has tried.
func (n *fakeNetwork) call(c *Client) (string, error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), 10*time.Second)
	defer cancel()
	_, err := c.WhoAmI(ctx)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	tried := strings.Join(n.calls, " ")
	n.calls = nil
	return tried, err
}

func (n *fakeNetwork) wantCall(c *Client, want string) {
	n.t.Helper()
	if got, err := n.call(c); err != nil || got != want {
		n.t.Fatalf("got %v after attempts at %q, want success after %q", err, got, want)
	}
}

func (n *fakeNetwork) wantSaved(configured, want string) {
	n.t.Helper()
	if got := memberfile.Read(memberfile.Path(n.dir, urlsOf(configured))); !slices.Equal(got.Members, urlsOf(want)) {
		n.t.Errorf("got the cache %+v, want the members %q", got, want)
	}
}

func wantEndpoints(t *testing.T, c *Client, want string) {
	t.Helper()
	if got := slices.Sorted(slices.Values(c.Endpoints())); !slices.Equal(got, urlsOf(want)) {
		t.Errorf("got the endpoints %v, want %q", got, want)
	}
}

func TestMembersAreLearnedAndForgotten(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b c http://plain"})
		c := n.client("a")
		n.wantCall(c, "a")
		wantEndpoints(t, c, "a b c")

		n.set("a", fakeMember{})
		n.set("b d", fakeMember{"one", "b", "b d"})
		n.wantCall(c, "a b")
		wantEndpoints(t, c, "a b d")
		n.wantSaved("a", "b d")
	})
}

func TestMembersWithoutALeaderAreIgnored(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "", "a b"})
		c := n.client("a")
		n.wantCall(c, "a")
		wantEndpoints(t, c, "a")
		n.wantSaved("a", "")
	})
}

func TestCallsBehindATunnelDoNotWaitForMembers(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("tunnel", fakeMember{"one", "a", "a b c"})
		c := n.client("tunnel")
		n.wantCall(c, "tunnel")
		n.wantCall(c, "a tunnel") // the leader is tried, with or without a list
		n.wantCall(n.client("tunnel"), "tunnel")

		n.set("tunnel", fakeMember{})
		if tried, _ := n.call(c); strings.ContainsAny(tried, "bc") {
			t.Errorf("while the tunnel is down: got attempts at %q, want none at b or c", tried)
		}
	})
}

func TestDeadEndpointSlowsOnlyOneClient(t *testing.T) {
	for _, first := range []string{"a", "alias"} {
		onFakeNetwork(t, func(_ *testing.T, n *fakeNetwork) {
			up := fakeMember{"one", "b", "a b"}
			n.set(first+" b", up)
			n.wantCall(n.client(first), first)
			n.set(first, fakeMember{})
			n.wantCall(n.client(first), first+" b")
			n.wantCall(n.client(first), "b")

			n.set(first, up)
			n.wantCall(n.client(first), "b")
			n.wantCall(n.client(first), first)
		})
	}
}

func TestOnlyAConfiguredEndpointLeadsToAnotherCluster(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b"})
		running := n.client("a")
		n.wantCall(running, "a")

		n.set("a", fakeMember{})
		n.set("b", fakeMember{"two", "b", "b x"})
		if tried, err := n.call(n.client("a")); err == nil || !strings.Contains(err.Error(), "login --set-endpoints https://b") {
			t.Errorf("another cluster at a learned address: got %v after %q, want an error with the remedy", err, tried)
		}
		n.wantSaved("a", "a b")

		n.set("a", fakeMember{"two", "a", "a x"})
		if _, err := n.call(running); CodeOf(err) != wire.CodeClusterMismatch {
			t.Errorf("after a restore: got %v, want %s", err, wire.CodeClusterMismatch)
		}
		n.wantSaved("a", "")
		running.FollowRestore()
		n.wantCall(running, "a")
		wantEndpoints(t, running, "a x")
		n.wantSaved("a", "a x")
	})
}

func TestClientUsesWhatAnotherHasLearned(t *testing.T) {
	onFakeNetwork(t, func(_ *testing.T, n *fakeNetwork) {
		unused := n.client("a")
		n.set("a b", fakeMember{"one", "b", "a b"})
		n.wantCall(n.client("a"), "a")
		n.set("a", fakeMember{})
		n.wantCall(unused, "a b")
	})
}

func TestIdleClientLearnsUntilClosed(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a"})
		c := n.client("a")
		c.customHTTP = nil // the pool of a keeps the fake transport
		n.wantCall(c, "a")
		n.set("a", fakeMember{"one", "a", "a b"})
		time.Sleep(2*idleCheckInterval + time.Second)
		wantEndpoints(t, c, "a b")

		c.Close()
		n.set("a", fakeMember{"one", "a", "a b c"})
		time.Sleep(time.Hour)
		wantEndpoints(t, c, "a b")
	})
}

func TestIdleChecksSpareTheCluster(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a"})
		c := n.client("a")
		defer c.Close()
		c.customHTTP = nil
		c.renewer.holds[&Held{}] = struct{}{}
		n.wantCall(c, "a")
		time.Sleep(time.Hour)
		n.wantCall(c, "a") // without a check in between

		c.renewer.mu.Lock()
		clear(c.renewer.holds)
		c.renewer.mu.Unlock()
		n.set("a", fakeMember{"one", electing, "a"})
		time.Sleep(10 * time.Minute)
		n.set("a", fakeMember{"one", "a", "a"})
		tried, _ := n.call(c)
		if got := strings.Count(tried, "a"); got < 10 || got > 25 {
			t.Errorf("got %d requests in ten minutes of failures, want one or two a minute", got)
		}
	})
}

func TestIdleCheckGivesTheTokenSourceTheValuesOfACall(t *testing.T) {
	type tokenKey struct{}
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a"})
		c := n.client("a")
		defer c.Close()
		c.customHTTP = nil
		c.tokenSource = func(ctx context.Context) (string, error) {
			token, ok := ctx.Value(tokenKey{}).(string)
			if !ok {
				t.Error("got a context without values, want those of the call")
			}
			return token, nil
		}
		if _, err := c.WhoAmI(context.WithValue(t.Context(), tokenKey{}, "secret")); err != nil {
			t.Fatal(err)
		}
		n.set("a", fakeMember{"one", "a", "a b"})
		time.Sleep(2*idleCheckInterval + time.Second)
		wantEndpoints(t, c, "a b")
	})
}

func TestDroppedClientIsCollected(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		self := "http://" + r.Host
		w.Header().Set(wire.HeaderCluster, "one")
		w.Header().Set(wire.HeaderLeader, self)
		w.Header().Set(memberlist.Header, memberlist.New([]string{self}).Encoded)
		_, _ = io.WriteString(w, "{}")
	}))
	defer node.Close()
	c, err := New([]string{node.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.WhoAmI(t.Context()); err != nil {
		t.Fatal(err)
	}
	ref := weak.Make(c)
	for deadline := time.Now().Add(30 * time.Second); ref.Value() != nil; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("got a client that lives on without references, want it collected")
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestRejectionByAnotherClusterAtALearnedAddressIsNotFinal(t *testing.T) {
	onFakeNetwork(t, func(_ *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b c"})
		c := n.client("a")
		n.wantCall(c, "a")
		n.set("a", fakeMember{})
		n.set("b", fakeMember{foreignCluster, "b", "b"})
		n.set("c", fakeMember{"one", "c", "c"})
		n.wantCall(c, "a b c")
		n.wantSaved("a", "c")
	})
}

func TestCallToOneEndpointUpdatesTheCache(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b"})
		n.set("b x", fakeMember{"two", "x", "b x"})
		c := n.client("a")
		for _, u := range urlsOf("a b x") {
			_, _ = c.Cluster(WithEndpoint(t.Context(), u))
			synctest.Wait()
			n.wantSaved("a", "a b")
		}
	})
}

func TestUnusableMemberCache(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b"})
		for _, content := range []string{"", "{", `{"cluster":"one","members":["http://b"],"preferred":"http://b"}`, `{"members":["https://b"],"preferred":"https://b"}`} {
			if err := os.WriteFile(memberfile.Path(n.dir, urlsOf("a")), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			n.wantCall(n.client("a"), "a")
			n.wantSaved("a", "a b")
		}
		n.dir = filepath.Join(n.dir, "missing")
		n.wantCall(n.client("a"), "a")
	})
}
