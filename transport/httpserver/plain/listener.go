package plain

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/internal/sleep"
)

// Listener accepts connections from another listener and serves their plain
// requests. Its Accept returns the connections that net/http must take over.
type Listener struct {
	net.Listener
	server         *http.Server
	accepts        func(*http.Request) bool
	requestTimeout time.Duration
	// fallback carries connections, and accept errors, to net/http.
	fallback chan acceptResult
	// retired is set when clients should go elsewhere. closed is closed once no
	// more connections are accepted.
	retired atomic.Bool
	closed  chan struct{}
	once    sync.Once

	running sync.WaitGroup // the accept loop and the connections' goroutines
	mu      sync.Mutex
	open    map[*conn]struct{}
	used    bool // a connection has been accepted
}

type acceptResult struct {
	conn net.Conn
	err  error
}

// Listen starts serving the plain requests that arrive on l with the handler of s,
// if accepts returns true for them; accepts cannot read the body. Pass the returned
// listener to s.Serve, which serves the rest. The fields of s must not change
// afterwards.
//
// If requestTimeout is not 0, each request's context expires after that time, which
// saves the handler from creating its own.
func Listen(s *http.Server, l net.Listener, requestTimeout time.Duration, accepts func(*http.Request) bool) *Listener {
	p := &Listener{
		Listener: l, server: s, requestTimeout: requestTimeout, accepts: accepts,
		fallback: make(chan acceptResult), closed: make(chan struct{}), open: map[*conn]struct{}{},
	}
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.retired.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
	p.running.Go(p.accept)
	go p.pollDisconnects()
	return p
}

// retireGrace is how long responses tell clients to disconnect before their
// connections are closed.
const retireGrace = 250 * time.Millisecond

// Retire adds "Connection: close" to every later response, including those of
// net/http. A client with a busy connection thus learns of the shutdown from a
// response, not from a failed request. Retire returns after a short grace period,
// by which time the remaining connections are idle, or when ctx ends.
func (l *Listener) Retire(ctx context.Context) {
	l.retired.Store(true)
	l.mu.Lock()
	used := l.used
	l.mu.Unlock()
	if used {
		sleep.For(ctx, retireGrace)
	}
}

func (l *Listener) accept() {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			select {
			case l.fallback <- acceptResult{err: err}: // net/http backs off before it calls Accept again
				continue
			case <-l.closed:
				return
			}
		}
		served := newConn(l, c)
		if !l.track(served) {
			_ = c.Close() // nothing was sent on it
			return
		}
		l.running.Go(served.serve)
	}
}

func (l *Listener) track(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed() {
		return false
	}
	l.open[c], l.used = struct{}{}, true
	return true
}

func (l *Listener) untrack(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, c)
}

// handOff passes a connection to net/http.
func (l *Listener) handOff(c net.Conn) {
	select {
	case l.fallback <- acceptResult{conn: c}:
	case <-l.closed:
		_ = c.Close() // its request has not been handled
	}
}

// Accept implements net.Listener, for net/http.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.fallback:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *Listener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}

// Close implements net.Listener. It closes idle connections now, and busy ones
// after their response.
func (l *Listener) Close() error {
	err := l.Listener.Close()
	l.once.Do(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		close(l.closed)
		for c := range l.open {
			c.closeIfIdle()
		}
	})
	return err
}

// Drain waits for all in-flight requests to finish. If ctx ends first, it closes
// their connections. Call it after Close.
func (l *Listener) Drain(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		l.running.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) == 0 {
		return nil
	}
	for c := range l.open {
		_ = c.Conn.Close() // its goroutine sees the error
	}
	return fmt.Errorf("%d requests were still running when the server shut down: %w", len(l.open), ctx.Err())
}

// disconnectPollInterval is how often connections are checked for slow requests,
// whose clients may have disconnected.
const disconnectPollInterval = 250 * time.Millisecond

// pollDisconnects starts watching connections whose request has been running for at
// least disconnectPollInterval.
func (l *Listener) pollDisconnects() {
	tick := time.NewTicker(disconnectPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.closed:
			return
		}
		l.mu.Lock()
		for c := range l.open {
			c.watch.poll(c)
		}
		l.mu.Unlock()
	}
}
