package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/httpserver/forwarded"
	"github.com/treenode/treenode/transport/wire"
)

// guardedPaths has a path of each handler, on the fast path and off it.
var guardedPaths = []string{"/v1/providers", "/v1/backup", "/placement/v1/providers", "/resource_providers", "/", "/ui/", "/metrics"}

// startOpen starts a node as "treenode serve" does without options.
func startOpen(t *testing.T, changed ...func(*Config)) *Server {
	t.Helper()
	open := func(c *Config) {
		c.TLS, c.PeerTLS, c.AuthByDefault, c.Page, c.Pprof = certs.APIFiles{}, certs.PeerFiles{}, true, true, "127.0.0.1:0"
	}
	s := startSecure(t, 1, append([]func(*Config){open}, changed...)...).servers[0]
	eventually(t, "the node is ready", func() bool {
		status, _ := caller{}.send(t, s.listener.Addr().String(), "GET /readyz", "localhost")
		return status == http.StatusOK
	})
	return s
}

// caller makes connections that belong to uid or, if that is 0, to the test's user.
type caller struct {
	uid int
	tls bool
}

func (c caller) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		if c.uid == 0 {
			return nil
		}
		controlErr := raw.Control(func(fd uintptr) { err = syscall.Fchown(int(fd), c.uid, -1) })
		return errors.Join(controlErr, err)
	}}
	return dialer.DialContext(ctx, network, addr)
}

// send makes a request, such as "GET /", on a new connection.
func (c caller) send(t *testing.T, addr, request, host string, headers ...string) (status int, body string) {
	t.Helper()
	return c.sendAsIs(t, addr, request, append(headers, "Host: "+host, "X-Auth-Token: admin")...)
}

// sendAsIs is like send, but adds no headers.
func (c caller) sendAsIs(t *testing.T, addr, request string, headers ...string) (status int, body string) {
	t.Helper()
	conn, err := c.dial(t.Context(), "tcp", addr)
	check(t, err)
	defer conn.Close()
	if c.tls {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\n%s\r\n\r\n", request, strings.Join(headers, "\r\n"))
	check(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(t, err)
	text, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, string(text)
}

// expect checks that a request is served or, if remedy is set, that it is refused with that remedy.
func (c caller) expect(t *testing.T, remedy, addr, request, host string, headers ...string) {
	t.Helper()
	status, body := c.send(t, addr, request, host, headers...)
	if remedy == "" && status != http.StatusOK {
		t.Errorf("%s for %s %q: got %d %.300q, want 200", request, host, headers, status, body)
	}
	if remedy != "" && (status != http.StatusForbidden || !strings.Contains(body, remedy)) {
		t.Errorf("%s for %s %q: got %d %.300q, want 403 with %q", request, host, headers, status, body, remedy)
	}
}

// expectOnAllPaths is like expect, for each way into the node's HTTP ports. The probes must be served.
func (c caller) expectOnAllPaths(t *testing.T, remedy string, s *Server, host string) {
	t.Helper()
	addr := s.listener.Addr().String()
	for _, connection := range []string{"Connection: keep-alive", "Connection: close"} { // net/http serves the second
		for _, path := range guardedPaths {
			c.expect(t, remedy, addr, "GET "+path, host, connection)
		}
		c.expect(t, "", addr, "GET /healthz", host, connection)
		c.expect(t, "", addr, "GET /readyz", host, connection)
	}
	c.expect(t, remedy, s.pprof.Addr, "GET /debug/pprof/cmdline", host)
	// Package plain passes this request on, although net/http would reject it.
	want := http.StatusBadRequest
	if remedy != "" {
		want = http.StatusForbidden
	}
	if status, body := c.send(t, addr, "GET /resource_providers", host, "Content-Length: x"); status != want {
		t.Errorf("an invalid length: got %d %q, want %d", status, body, want)
	}
}

func TestOpenNodeRefusesForeignHostNames(t *testing.T) {
	s := startOpen(t, func(c *Config) { c.AllowedHosts, c.NodeID = []string{"Store.example"}, "n1.lab.example" })
	caller{}.expectOnAllPaths(t, "--allowed-hosts", s, "pages.example:8778")
	caller{}.expectOnAllPaths(t, "", s, "localhost:8778")
	addr := s.listener.Addr().String()
	for _, host := range []string{
		"10.0.0.1", "10.0.0.1:80", "[::1]:8778", "[::ffff:127.0.0.1]", "n1:8778", "LOCALHOST.", "a.localhost", "store.EXAMPLE.:1", "n1.lab.example",
		"host.docker.internal:8778", "host.containers.internal", "host.lima.internal",
	} {
		caller{}.expect(t, "", addr, "GET /v1/providers", host)
	}
	for _, host := range []string{"localhost.example", "127.0.0.1.example", "a.store.example", "store.example.org", "pages.example.",
		"pages.internal", "host.docker.internal.example"} {
		caller{}.expect(t, "--allowed-hosts", addr, "GET /v1/providers", host, "X-Forwarded-Host: localhost")
	}
	caller{}.expect(t, "TREENODE_ALLOWED_HOSTS", addr, "GET http://pages.example/v1/providers", "localhost")
}

func TestHostNamesThatNeedNoOption(t *testing.T) {
	proxies, err := forwarded.Trust("127.0.0.1")
	check(t, err)
	for name, change := range map[string]func(*Config){
		"trusted proxy":  func(c *Config) { c.TrustedProxies = proxies },
		"authentication": func(c *Config) { c.Auth, c.AuthByDefault = auth.NoAuth{}, false },
	} {
		t.Run(name, func(t *testing.T) {
			caller{}.expect(t, "", startOpen(t, change).listener.Addr().String(), "GET /v1/providers", "cloud.example")
		})
	}
	t.Run("certificate", func(t *testing.T) {
		ca := newAuthority(t)
		pair := ca.must(ca.NewServer("n1", []string{"127.0.0.1", "*.pods.example"}, time.Now().Add(time.Hour)))
		c := startSecure(t, 1, func(c *Config) {
			put(t, c.TLS.Cert, pair.Cert)
			put(t, c.TLS.Key, pair.Key)
		})
		addr := c.servers[0].listener.Addr().String()
		caller{tls: true}.expect(t, "", addr, "GET /", "n1.pods.example")
		caller{tls: true}.expect(t, "--allowed-hosts", addr, "GET /", "pages.example")
	})
	t.Run("advertised", func(t *testing.T) {
		a := newAccess(Config{Listen: "api.example:1", Advertise: "peer.example:2", Join: []string{"nodes.example:2"}}, &net.TCPAddr{}, nil)
		for _, name := range []string{"api.example", "peer.example", "nodes.example"} {
			if !a.isOwn(name) {
				t.Errorf("got a refusal of %s, want it to be the node's own name", name)
			}
		}
	})
}

func TestOpenNodeServesTheMachinesFullName(t *testing.T) {
	a := newAccess(Config{}, &net.TCPAddr{}, nil)
	a.fullName = func() string { return "gpu-1.lab.example" }
	for host, served := range map[string]bool{"GPU-1.lab.example:8778": true, "gpu-1.pages.example:8778": false} {
		if got := a.refusal(httptest.NewRequest(http.MethodGet, "http://"+host+"/", nil)); (got == "") != served {
			t.Errorf("%s: got the refusal %q, want served = %v", host, got, served)
		}
	}
}

func TestBrowserIsNoProxyOnLoopback(t *testing.T) {
	proxies, err := forwarded.Trust("127.0.0.1", "10.0.0.9")
	check(t, err)
	for _, c := range []struct {
		from, host string
		port       int // the node's
		want       bool
	}{
		{"127.0.0.1:1", "pages.example:8778", 8778, false},
		{"127.0.0.1:1", "pages.example", 80, false},
		{"127.0.0.1:1", "cloud.example:8780", 8778, true},
		{"127.0.0.1:1", "cloud.example", 8778, true},
		{"10.0.0.9:1", "cloud.example:8778", 8778, true},
	} {
		r := &http.Request{RemoteAddr: c.from, Host: c.host, Header: http.Header{"X-Forwarded-For": {"10.0.0.1"}}}
		if got := newAccess(Config{TrustedProxies: proxies}, &net.TCPAddr{Port: c.port}, nil).isFromProxy(r); got != c.want {
			t.Errorf("%s from %s at port %d: got isFromProxy = %v, want %v", c.host, c.from, c.port, got, c.want)
		}
	}
}

func TestRefusedVisitorGetsText(t *testing.T) {
	addr := startOpen(t).listener.Addr().String()
	for path, start := range map[string]string{"/": "treenode: ", "/ui": "treenode: ", "/ui/": "treenode: ", "/v1/providers": `{"error"`} {
		if _, body := (caller{}).sendAsIs(t, addr, "GET "+path, "Host: pages.example", "Accept: text/html"); !strings.HasPrefix(body, start) {
			t.Errorf("%s: got %q, want it to start with %q", path, body, start)
		}
	}
}

func TestFailedUserLookupNamesTheRemedy(t *testing.T) {
	if runtime.GOOS != "linux" {
		slowtest.Unable(t, "only Linux reports a socket's owner")
	}
	for remedy, rule := range map[string]*userRule{"TREENODE_AUTH=noauth2": withoutAuth, "--peer-ca": withoutPeerTLS} {
		// No socket has port 0. A system that hides all sockets gives the same result.
		if err := rule.probe("127.0.0.1:0"); err == nil || !strings.Contains(err.Error(), "AF_NETLINK") || !strings.Contains(err.Error(), remedy) {
			t.Errorf("got %v, want an error that names AF_NETLINK and %s", err, remedy)
		}
	}
}

func TestPeerPortIsProbedIfTheNodeNeedsIt(t *testing.T) {
	for name, c := range map[string]struct {
		config Config
		want   *userRule
	}{
		"alone":             {Config{Authenticated: true, BootstrapExpect: 1}, nil},
		"founding":          {Config{Authenticated: true, BootstrapExpect: 3}, withoutPeerTLS},
		"joining":           {Config{Authenticated: true, Join: []string{"n1:8779"}}, withoutPeerTLS},
		"--insecure-listen": {Config{Authenticated: true, BootstrapExpect: 3, Insecure: true}, nil},
	} {
		if got := newPeerPort(c.config, nil).probed; got != c.want {
			t.Errorf("%s: got the rule %v, want %v", name, got, c.want)
		}
	}
}

func TestOpenNodeRefusesPostsOfOtherSites(t *testing.T) {
	addr := startOpen(t).listener.Addr().String()
	const post = "POST /v1/node/webhook/test"
	caller{}.expect(t, "another site", addr, post, addr, "Origin: http://pages.example")
	caller{}.expect(t, "another site", addr, post, addr, "Origin: null", "Sec-Fetch-Site: cross-site")
	for _, header := range []string{"Origin: http://" + addr, "User-Agent: curl"} {
		if status, body := (caller{}).send(t, addr, post, addr, header); status == http.StatusForbidden {
			t.Errorf("%s: got %d %q, want the request to reach the API", header, status, body)
		}
	}
	caller{}.expect(t, "", addr, "GET /ui/", addr, "Sec-Fetch-Site: cross-site") // a link
}

func TestAllowedHostsAreNames(t *testing.T) {
	for name, valid := range map[string]bool{"a.example": true, "a_b.example.": true, "a.example:80": false, "http://a.example": false, "*": false, "": false} {
		if err := checkAllowedHosts([]string{name}); (err == nil) != valid {
			t.Errorf("%q: got the error %v, want valid = %v", name, err, valid)
		}
	}
}

// greetPeerPort returns the message with which a peer port rejects the caller, or "".
func (c caller) greetPeerPort(t *testing.T, addr string) string {
	t.Helper()
	conn, err := c.dial(t.Context(), "tcp", addr)
	check(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, greeting(""))
	check(t, err)
	var reply [8]byte // see package raftnet
	_, err = io.ReadFull(conn, reply[:])
	check(t, err)
	if reply[5] == 0 {
		return ""
	}
	message, err := io.ReadAll(conn)
	check(t, err)
	return string(message)
}

func TestDefaultNodeRefusesOtherUnixUsers(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		slowtest.Unable(t, "it takes root on Linux to give a socket to another user")
	}
	other := caller{uid: 4711}
	for name, c := range map[string]struct {
		change func(*Config)
		remedy string
	}{
		"default":           {func(*Config) {}, "--auth noauth2"},
		"--auth noauth2":    {func(c *Config) { c.AuthByDefault = false }, ""},
		"--insecure-listen": {func(c *Config) { c.Insecure = true }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var peerAddr string
			s := startOpen(t, c.change, func(c *Config) { peerAddr = c.PeerListen })
			other.expectOnAllPaths(t, c.remedy, s, "localhost")
			if got := other.greetPeerPort(t, peerAddr); !strings.Contains(got, c.remedy) || (got == "") != (c.remedy == "") {
				t.Errorf("the peer port: got the rejection %q, want the remedy %q", got, c.remedy)
			}
			if got := (caller{}).greetPeerPort(t, peerAddr); got != "" {
				t.Errorf("the peer port: got the rejection %q for its own user, want none", got)
			}
		})
	}
	t.Run("peer port with authentication", func(t *testing.T) {
		for insecure, remedy := range map[bool]string{false: "--peer-cert", true: ""} {
			var addr string
			startOpen(t, func(c *Config) {
				c.Auth, c.Authenticated, c.AuthByDefault, c.Insecure = auth.NoAuth{}, true, false, insecure
				addr = c.PeerListen
			})
			if got := other.greetPeerPort(t, addr); !strings.Contains(got, remedy) || (got == "") != (remedy == "") {
				t.Errorf("--insecure-listen=%t: got the rejection %q, want the remedy %q", insecure, got, remedy)
			}
			if got := (caller{}).greetPeerPort(t, addr); got != "" {
				t.Errorf("--insecure-listen=%t: got the rejection %q for the node's own user, want none", insecure, got)
			}
		}
	})
	t.Run("--metrics-for-all", func(t *testing.T) {
		addr := startOpen(t, func(c *Config) { c.MetricsForAll = true }).listener.Addr().String()
		other.expect(t, "", addr, "GET /metrics", "n1.lab.example")
		other.expect(t, "--auth noauth2", addr, "GET /v1/providers", "localhost")
	})
	t.Run("TLS", func(t *testing.T) {
		addr := startSecure(t, 1, func(c *Config) { c.AuthByDefault = true }).servers[0].listener.Addr().String()
		for _, connection := range []string{"Connection: keep-alive", "Connection: close"} {
			caller{uid: other.uid, tls: true}.expect(t, "--auth noauth2", addr, "GET /", "localhost", connection)
			caller{tls: true}.expect(t, "", addr, "GET /", "localhost", connection)
		}
	})
	t.Run("Go client", func(t *testing.T) {
		c, err := client.New([]string{startOpen(t).URL()}, client.WithHTTPClient(&http.Client{Transport: &http.Transport{DialContext: other.dial}}))
		check(t, err)
		defer c.Close()
		_, err = c.Cluster(t.Context())
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != wire.CodeNotAdmitted || e.Attempts != 1 {
			t.Errorf("got %#v, want %s after one attempt", err, wire.CodeNotAdmitted)
		}
	})
}

// unlocatedConn counts the requests for its address, with which each lookup of the caller begins.
type unlocatedConn struct {
	net.Conn
	lookups int
}

func (c *unlocatedConn) LocalAddr() net.Addr {
	c.lookups++
	return &net.UnixAddr{Net: "unix"}
}

func (*unlocatedConn) RemoteAddr() net.Addr { return &net.UnixAddr{Net: "unix"} }

// sameConnListener returns one connection again and again.
type sameConnListener struct {
	net.Listener
	conn net.Conn
}

func (l sameConnListener) Accept() (net.Conn, error) { return l.conn, nil }

// Without sock_diag a lookup is slow, so callers that have given up must not cause one.
func TestCallerIsLookedUpOnlyWhenNeeded(t *testing.T) {
	raw := new(unlocatedConn)
	conn, err := userListener{sameConnListener{conn: raw}}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	ctx := withUserConn(t.Context(), conn)
	guarded := newAccess(Config{}, &net.TCPAddr{}, nil).guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), nil)
	request := func(path string, want int) {
		t.Helper()
		w := httptest.NewRecorder()
		guarded.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil))
		if w.Code != want {
			t.Errorf("%s: got status %d, want %d", path, w.Code, want)
		}
	}
	request("/readyz", http.StatusOK)
	if raw.lookups != 0 {
		t.Errorf("got %d lookups after a health probe, want none", raw.lookups)
	}
	request("/ui/", http.StatusForbidden)
	first := raw.lookups
	request("/ui/", http.StatusForbidden)
	if raw.lookups != first {
		t.Error("got another lookup for the second request, want the result of the first")
	}
}
