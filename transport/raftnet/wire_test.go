package raftnet

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/peer"
)

func echoAnd(then func()) handlerFunc {
	return func(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
		then()
		return echo(ctx, verb, body)
	}
}

// dialRaw opens a TCP connection to n and sends data, without a handshake.
func dialRaw(t *testing.T, n *Net, data string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte(data)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func wantBytes(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v, want %q", got[:n], err, want)
	}
}

// These bytes must not change without a new protocol version.
func TestWireFormat(t *testing.T) {
	noLeaks(t)
	n := listen(t, "c1")
	n.Serve(handlerFunc(func(ctx context.Context, verb peer.Verb, body []byte) ([]byte, error) {
		if verb == peer.VerbTerm {
			_, ok := ctx.Deadline()
			return fmt.Appendf(nil, "%s %v", body, ok), nil
		}
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "no"}
	}))
	conn := dialRaw(t, n, "TNRN\x02\x02\x02c1\x00")
	wantBytes(t, conn, "TNRN\x02\x00\x00\x00")
	fmt.Fprint(conn, "\x03\x00\x00\x00\x07\x00\x00\x00\x00\x00\x0f\x42\x40\x00\x00\x00\x02hi")
	wantBytes(t, conn, "\x00\x00\x00\x00\x07\x00\x00\x00\x07hi true")
	fmt.Fprint(conn, "\x03\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	wantBytes(t, conn, "\x00\xff\xff\xff\xff\x00\x00\x00\x06 false")
	fmt.Fprint(conn, "\x02\x00\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00")
	wantBytes(t, conn, "\x04\x00\x00\x00\x00\x00\x00\x00\x02no")
	// Two pipelined requests are both served, in either order.
	fmt.Fprint(conn, strings.Repeat("\x02\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00", 2))
	wantBytes(t, conn, strings.Repeat("\x04\x00\x00\x00\x09\x00\x00\x00\x02no", 2))

	stream := dialRaw(t, n, "TNRN\x02\x01\x02c1\x00")
	wantBytes(t, stream, "TNRN\x02\x00\x00\x00")
	other := dialRaw(t, n, "TNRN\x02\x01\x02c2\x00")
	wantBytes(t, other, "TNRN\x02\x03\x00\x49this node belongs to cluster \"c1\", but the caller belongs to cluster \"c2\"")
	newer := dialRaw(t, n, "TNRN\x03")
	fmt.Fprint(newer, "??")
	wantBytes(t, newer, "TNRN\x02\x05\x00\x4bpeer protocol version 3 is not supported; this node supports only version 2")
	wantEnded(t, other, newer)
}

// A request that declares an oversized body is rejected from its header alone.
func TestOversizeOnTheWire(t *testing.T) {
	noLeaks(t)
	n := listen(t, "c")
	n.Serve(handlerFunc(echo))
	for _, size := range []string{"\x00\x40\x00\x01", "\xff\xff\xff\xff"} {
		conn := dialRaw(t, n, "TNRN\x02\x02\x01c\x00")
		wantBytes(t, conn, "TNRN\x02\x00\x00\x00")
		fmt.Fprint(conn, "\x03\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00"+size)
		_, err := readResponse(conn, 1)
		wantPeerError(t, err, peer.CodeTooLarge)
		wantEnded(t, conn)
	}
	if s := n.Stats(); s.CallsInFlight != 0 {
		t.Errorf("Stats() = %+v; want no calls in flight", s)
	}
}

func TestGarbage(t *testing.T) {
	noLeaks(t)
	var log buffer
	n := listen(t, "c", log.logger)
	n.Serve(handlerFunc(echo))
	inputs := []string{
		"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TNRM\x02\x02\x00", "TNRN\x02\x03\x00\x00", "TNRN\x02\x00\x00\x00", "TNRN\x02\x01\x01c\x81",
		"TNRN\x02\x02\x81", strings.Repeat("\x00", 4096), "SSH-2.0-x\r\n",
	}
	for _, data := range inputs {
		wantEnded(t, dialRaw(t, n, data))
	}
	short := dialRaw(t, n, "ab")
	short.Close()
	eventually(t, "all are counted", func() bool { return n.Stats().Garbage == uint64(len(inputs)+1) })
	if got := log.String(); strings.Count(got, "\n") != 1 {
		t.Errorf("the log has more than one line: %s", got)
	}
	// A health check that connects and disconnects is not logged or counted.
	dialRaw(t, n, "").Close()
	if _, err := n.Call(testContext(t), n.Addr(), peer.VerbHello, nil); err != nil {
		t.Error(err)
	}
	eventually(t, "the health check is over", func() bool { return n.handshakes.inUse() == 0 })
	if s := n.Stats(); s.Handshakes != 0 || s.Garbage != uint64(len(inputs)+1) {
		t.Errorf("Stats() = %+v; want no failed handshakes and Garbage = %d", s, len(inputs)+1)
	}
}

func TestSlowHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := listenSimulated(t)
		start := time.Now()
		n.Serve(handlerFunc(echo))
		var slow []net.Conn
		for _, data := range []string{"", "T", "TNRN", "TNRN\x02\x02", "TNRN\x02\x02\x05ab", "TNRN\x02\x02\x02ab"} {
			slow = append(slow, n.dialRaw(t, data))
		}
		dripping := n.dialRaw(t, "T")
		stop := make(chan struct{})
		defer close(stop)
		go func() { // each byte arrives in time, but the whole preamble does not
			for _, b := range appendPreamble(nil, preamble{kind: kindCall, clusterID: strings.Repeat("c", maxClusterIDLen)})[1:] {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Millisecond):
				}
				if _, err := dripping.Write([]byte{b}); err != nil {
					return
				}
			}
		}()
		n.addIdleConn(t, n)
		if _, err := n.Call(testContext(t), n.Addr(), peer.VerbHello, nil); err != nil {
			t.Errorf("Call() during slow handshakes = %v, want success", err)
		}
		wantElapsed(t, start, 0)
		wantEnded(t, append(slow, dripping)...)
		wantElapsed(t, start, n.limits.HandshakeTimeout)
		if got := n.Stats().Handshakes; got != 7 {
			t.Errorf("got %d failed handshakes, want 7", got)
		}
	})
}

func TestHandshakesMax(t *testing.T) {
	noLeaks(t)
	n := listen(t, "c", func(c *Config) { c.Limits.HandshakesMax = 2 })
	n.Serve(handlerFunc(echo))
	known := listen(t, "c")
	if _, err := known.Call(testContext(t), n.Addr(), peer.VerbHello, nil); err != nil {
		t.Fatal(err)
	}
	one, two := dialRaw(t, n, "T"), dialRaw(t, n, "T")
	eventually(t, "both are in their handshake", func() bool { return n.handshakes.inUse() == 2 })
	if _, err := known.Call(testContext(t), n.Addr(), peer.VerbHello, nil); err != nil {
		t.Errorf("established connections must not suffer: %v", err)
	}
	other := listen(t, "c")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := other.Call(ctx, n.Addr(), peer.VerbHello, nil)
	wantCallError(t, err, false)
	result := make(chan error)
	go func() { // waits for a handshake slot
		_, err := other.Call(testContext(t), n.Addr(), peer.VerbHello, nil)
		result <- err
	}()
	one.Close()
	if err := recv(t, result); err != nil {
		t.Error(err)
	}
	two.Close()
	// Close does not wait for a handshake slot.
	dialRaw(t, n, "T")
	dialRaw(t, n, "T")
	eventually(t, "both are in their handshake", func() bool { return n.handshakes.inUse() == 2 })
	dialRaw(t, n, "T")
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// A peer stalls in the middle of a request.
func TestSlowRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := listenSimulated(t)
		n.Serve(handlerFunc(echo))
		for _, data := range []string{"\x03", "\x03\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x05hell"} {
			start := time.Now()
			conn := n.dialRaw(t, "TNRN\x02\x02\x01c\x00"+data)
			wantBytes(t, conn, "TNRN\x02\x00\x00\x00")
			wantEnded(t, conn)
			wantElapsed(t, start, n.limits.CallReadTimeout)
		}
		synctest.Wait()
		if s := n.Stats(); s.CallsInFlight != 0 || s.CallConns != 0 {
			t.Errorf("got %d calls in flight and %d connections, want none", s.CallsInFlight, s.CallConns)
		}
		if got := n.callBytes.Load(); got != 0 {
			t.Errorf("%d bytes are still accounted for", got)
		}
	})
}

// A peer does not read its responses. This needs real time: the blocked write holds a mutex, which would stop a
// bubble's clock.
func TestResponseNeverRead(t *testing.T) {
	noLeaks(t)
	n := listen(t, "c", func(c *Config) { c.Limits.CallWriteTimeout = 30 * time.Millisecond })
	n.Serve(handlerFunc(func(context.Context, peer.Verb, []byte) ([]byte, error) {
		return make([]byte, peer.CallBytesMax), nil
	}))
	call := "\x03\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	dialRaw(t, n, "TNRN\x02\x02\x01c\x00"+strings.Repeat(call, 4))
	eventually(t, "it is let go", func() bool { return n.Stats().CallsAnswered > 0 && n.Stats().CallConns == 0 })
}

func TestTLSRejectsUntrustedClients(t *testing.T) {
	noLeaks(t)
	secure := withTLS(t)
	n := listen(t, "c", secure)
	n.Serve(handlerFunc(echo))
	plain := listen(t, "c")
	_, err := plain.Call(testContext(t), n.Addr(), peer.VerbHello, nil)
	wantCallError(t, err, false)
	other := listen(t, "c", withTLS(t))
	_, err = other.Call(testContext(t), n.Addr(), peer.VerbHello, nil)
	wantCallError(t, err, false)
	// This client trusts the node but has no certificate of its own.
	noCert := listen(t, "c", secure, func(c *Config) {
		c.ClientTLS = &tls.Config{RootCAs: c.ClientTLS.RootCAs, MinVersion: tls.VersionTLS13}
	})
	_, err = noCert.Call(testContext(t), n.Addr(), peer.VerbHello, nil)
	wantCallError(t, err, false)
	eventually(t, "all are counted", func() bool { return n.Stats().Handshakes == 3 })
	if s := n.Stats(); s.CallsAnswered != 0 {
		t.Errorf("Stats() = %+v; want no calls answered", s)
	}
}

func TestRejectionLog(t *testing.T) {
	var out buffer
	now := time.Unix(1000, 0)
	log := rejectionLog{log: hclog.New(&hclog.LoggerOptions{Output: &out}), interval: time.Minute, now: func() time.Time { return now }}
	lines := func() int { return strings.Count(out.String(), "\n") }
	for range 10 {
		log.warn(rejectNotProtocol, "garbage")
	}
	log.warn(rejectOtherCluster, "cluster")
	if lines() != 2 {
		t.Errorf("log: %s", out.String())
	}
	now = now.Add(time.Minute - 1)
	log.warn(rejectNotProtocol, "garbage")
	if lines() != 2 {
		t.Errorf("log: %s", out.String())
	}
	now = now.Add(1)
	log.warn(rejectNotProtocol, "garbage")
	log.warn(rejectOtherCluster, "cluster")
	if lines() != 4 || strings.Count(out.String(), "not_logged_before=10") != 1 || strings.Count(out.String(), "not_logged_before") != 1 {
		t.Errorf("log: %s", out.String())
	}
}
