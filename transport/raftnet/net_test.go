package raftnet

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/peer"
)

const testTimeout = 60 * time.Second

// eventually waits for a condition.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("in vain waited until %s", what)
		}
	}
}

// awaitClosedByPeer waits until the kernel reports every connection of n as closed by the other side. Not every system
// delivers that at once, even on loopback.
func awaitClosedByPeer(t *testing.T, n *Net) {
	t.Helper()
	eventually(t, "the peer's close has arrived", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		for l := range n.conns {
			if isIdleAndOpen(l.raw) {
				return false
			}
		}
		return true
	})
}

// noLeaks checks that the test leaves no goroutines behind. Call it first, so that
// its cleanup runs last.
func noLeaks(t *testing.T) {
	t.Helper()
	before := runtime.NumGoroutine()
	t.Cleanup(func() {
		deadline := time.Now().Add(testTimeout)
		for runtime.NumGoroutine() > before {
			if time.Now().After(deadline) {
				buf := make([]byte, 1<<20)
				t.Fatalf("%d goroutines, %d before:\n%s", runtime.NumGoroutine(), before, buf[:runtime.Stack(buf, true)])
			}
			time.Sleep(time.Millisecond)
		}
	})
}

// recv receives a value from c, or fails the test after a timeout.
func recv[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(testTimeout):
		t.Fatal("waited in vain")
		panic("not reached")
	}
}

type handlerFunc func(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error)

func (f handlerFunc) HandlePeer(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
	return f(ctx, verb, body)
}

func echo(_ context.Context, verb peer.Verb, body []byte) ([]byte, error) {
	return append([]byte{byte(verb)}, body...), nil
}

// listen opens a loopback port that is closed at the end of the test.
func listen(t *testing.T, clusterID string, change ...func(*Config)) *Net {
	t.Helper()
	config := Config{Listen: "127.0.0.1:0"}
	for _, f := range change {
		f(&config)
	}
	n, err := Listen(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	n.SetClusterID(clusterID)
	return n
}

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func wantPeerError(t *testing.T, err error, code peer.Code) *peer.Error {
	t.Helper()
	rejected, ok := err.(*peer.Error) //nolint:errorlint // the error must not be wrapped
	if !ok || rejected.Code != code {
		t.Fatalf("got %T %v, want a PeerError of code %d", err, err, code)
	}
	return rejected
}

func wantCallError(t *testing.T, err error, sent bool) *peer.CallError {
	t.Helper()
	failed, ok := err.(*peer.CallError) //nolint:errorlint // the error must not be wrapped
	if !ok || failed.Sent != sent {
		t.Fatalf("got %T %+v, want a CallError with Sent %v", err, err, sent)
	}
	return failed
}

// buffer is a log destination that is safe for concurrent use.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func (b *buffer) logger(c *Config) { c.Logger = hclog.New(&hclog.LoggerOptions{Output: b}) }

// withTLS returns an option that makes the ports that use it trust only each other.
func withTLS(t *testing.T) func(*Config) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	own, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(own)
	both := &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		RootCAs:      trusted, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}
	return func(c *Config) { c.ServerTLS, c.ClientTLS = both, both }
}

// eachTransport runs a test over plain TCP and over mutual TLS.
func eachTransport(t *testing.T, test func(t *testing.T, secure func(*Config))) {
	t.Run("plain", func(t *testing.T) { test(t, func(*Config) {}) })
	t.Run("tls", func(t *testing.T) { test(t, withTLS(t)) })
}

func TestListenRejectsBadConfig(t *testing.T) {
	noLeaks(t)
	taken := listen(t, "")
	for name, c := range map[string]struct {
		config Config
		want   string
	}{
		"no listen address":   {Config{}, "listen address is empty"},
		"wildcard address":    {Config{Listen: "0.0.0.0:0"}, "advertise"},
		"any v6 address":      {Config{Listen: "[::]:0"}, "advertise"},
		"no host":             {Config{Listen: ":0"}, "advertise"},
		"advertise any":       {Config{Listen: "127.0.0.1:0", Advertise: "0.0.0.0:7000"}, `"0.0.0.0:7000"`},
		"advertise any v6":    {Config{Listen: "127.0.0.1:0", Advertise: "[::]:7000"}, `"[::]:7000"`},
		"advertise mapped":    {Config{Listen: "127.0.0.1:0", Advertise: "[::ffff:0.0.0.0]:7000"}, "wildcard address"},
		"advertise zone":      {Config{Listen: "127.0.0.1:0", Advertise: "[::%lo]:7000"}, "wildcard address"},
		"advertise no host":   {Config{Listen: "127.0.0.1:0", Advertise: ":7000"}, "has no host"},
		"advertise port 0":    {Config{Listen: "127.0.0.1:0", Advertise: "node1:0"}, `port "0"`},
		"advertise name port": {Config{Listen: "127.0.0.1:0", Advertise: "node1:http"}, `port "http"`},
		"advertise no port":   {Config{Listen: "127.0.0.1:0", Advertise: "node1"}, "advertise"},
		"half of TLS":         {Config{Listen: "127.0.0.1:0", ServerTLS: &tls.Config{MinVersion: tls.VersionTLS13}}, "TLS"},
		"address in use":      {Config{Listen: taken.Addr()}, taken.Addr()},
		"negative limit":      {Config{Listen: "127.0.0.1:0", Limits: Limits{CallsMax: -1}}, "CallsMax"},
		"negative time":       {Config{Listen: "127.0.0.1:0", Limits: Limits{CallIdleTimeout: -1}}, "CallIdleTimeout"},
		"few bytes":           {Config{Listen: "127.0.0.1:0", Limits: Limits{CallBytesInFlightMax: 1}}, "CallBytesInFlightMax"},
	} {
		n, err := Listen(c.config)
		if err == nil {
			n.Close()
			t.Errorf("%s: no error", name)
		} else if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %q does not say %q", name, err, c.want)
		}
	}
}

func TestAddresses(t *testing.T) {
	noLeaks(t)
	n := listen(t, "c", func(c *Config) { c.Listen, c.Advertise = "0.0.0.0:0", "node1.example:7000" })
	if n.Addr() != "node1.example:7000" || n.Raft().Addr().String() != "node1.example:7000" || n.Raft().Addr().Network() != "tcp" {
		t.Errorf("Addr() = %s, Raft's address = %s on %s; want node1.example:7000 for both, on tcp", n.Addr(), n.Raft().Addr(), n.Raft().Addr().Network())
	}
	if _, port, err := net.SplitHostPort(n.ListenAddr()); err != nil || port == "0" {
		t.Errorf("ListenAddr() = %s (%v); want a host and the port that was bound", n.ListenAddr(), err)
	}
	plain := listen(t, "c")
	if plain.Addr() != plain.ListenAddr() {
		t.Errorf("Addr() = %s; want the listen address %s", plain.Addr(), plain.ListenAddr())
	}
}

func TestNoDelay(t *testing.T) {
	noLeaks(t)
	a, b := listen(t, "c"), listen(t, "c")
	b.Serve(handlerFunc(echo))
	if _, err := a.Call(testContext(t), b.Addr(), peer.VerbTerm, nil); err != nil {
		t.Fatal(err)
	}
	for name, n := range map[string]*Net{"dialer": a, "acceptor": b} {
		n.mu.Lock()
		for l := range n.conns {
			if !noDelay(t, l.raw) {
				t.Errorf("the %s's side waits to fill segments", name)
			}
		}
		if len(n.conns) != 1 {
			t.Errorf("the %s has %d connections", name, len(n.conns))
		}
		n.mu.Unlock()
	}
}

func TestUseAfterClose(t *testing.T) {
	noLeaks(t)
	a, b := listen(t, "c"), listen(t, "c")
	b.Serve(handlerFunc(echo))
	if _, err := a.Call(testContext(t), b.Addr(), peer.VerbTerm, nil); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
	}
	_, err := a.Call(testContext(t), b.Addr(), peer.VerbTerm, nil)
	if failed := wantCallError(t, err, false); !errors.Is(failed, ErrClosed) {
		t.Errorf("Call() after Close = %v; want %v", err, ErrClosed)
	}
	_, err = a.Raft().Dial("127.0.0.1:0", time.Second)
	if failed := wantCallError(t, err, false); !errors.Is(failed, ErrClosed) {
		t.Errorf("Dial() after Close = %v; want %v", err, ErrClosed)
	}
	if _, err := a.Raft().Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() after Close = %v; want %v", err, net.ErrClosed)
	}
	if _, err := b.Call(testContext(t), a.Addr(), peer.VerbTerm, nil); err == nil {
		t.Error("a closed port answers")
	}
}

// A handler that ignores its context is reported and does not block Close forever,
// even if it calls Close itself.
func TestCloseWithBlockedHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := listenSimulated(t), listenSimulated(t)
		a.addIdleConn(t, b)
		start := time.Now()
		closed := make(chan error, 1)
		b.Serve(handlerFunc(func(context.Context, peer.Verb, []byte) ([]byte, error) {
			closed <- b.Close()
			return nil, nil
		}))
		_, err := a.Call(testContext(t), b.Addr(), peer.VerbTerm, nil)
		wantCallError(t, err, true)
		if err := recv(t, closed); err == nil || !strings.Contains(err.Error(), "1 peer requests") {
			t.Errorf("Close returned %v", err)
		}
		wantElapsed(t, start, b.limits.CloseTimeout)
	})
}
