package simnet

import (
	"cmp"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// address is a net.Addr in the simulated network.
type address string

func (address) Network() string  { return "simulated" }
func (a address) String() string { return string(a) }

// segment is the data of one Write.
type segment struct {
	at   time.Time // earliest arrival time
	data []byte
	end  bool // the writer has closed
}

// pipe is one direction of a connection. Like TCP, it preserves order, and delivers data sent during a
// partition once the link is restored.
type pipe struct {
	network  *Network
	from, to string

	mu       sync.Mutex
	segments []segment
	deadline time.Time // read deadline
	failure  error     // returned by all further reads and writes
	changed  chan struct{}
}

func newPipe(n *Network, from, to string) *pipe {
	return &pipe{network: n, from: from, to: to, changed: make(chan struct{})}
}

// edit runs f under the lock and wakes the reader.
func (w *pipe) edit(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *pipe) fail(err error) {
	w.edit(func() {
		if w.failure == nil {
			w.failure = err
		}
	})
}

func (w *pipe) write(s segment) (err error) {
	s.at = time.Now().Add(w.network.delay(w.from, w.to))
	w.edit(func() {
		if err = w.failure; err != nil {
			return
		}
		if n := len(w.segments); n > 0 && s.at.Before(w.segments[n-1].at) {
			s.at = w.segments[n-1].at
		}
		w.segments = append(w.segments, s)
	})
	return err
}

func (w *pipe) read(b []byte) (int, error) {
	for {
		linksChanged := w.network.linksChanged()
		n, wait, changed, err := w.tryRead(b)
		if n > 0 || err != nil {
			return n, err
		}
		t := time.NewTimer(cmp.Or(wait, time.Hour))
		select {
		case <-t.C:
		case <-changed:
		case <-linksChanged:
		}
		t.Stop()
	}
}

// tryRead reads the data that has arrived. If there is none, wait is the time until the next arrival or
// the deadline; 0 means until changed is closed.
func (w *pipe) tryRead(b []byte) (n int, wait time.Duration, changed <-chan struct{}, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	switch {
	case w.failure != nil:
		return 0, 0, nil, w.failure
	case !w.deadline.IsZero() && !now.Before(w.deadline):
		return 0, 0, nil, os.ErrDeadlineExceeded
	case !w.deadline.IsZero():
		wait = w.deadline.Sub(now)
	}
	if len(w.segments) > 0 && w.network.linked(w.from, w.to) {
		s := &w.segments[0]
		switch early := s.at.Sub(now); {
		case early > 0 && (wait == 0 || early < wait):
			wait = early
		case early > 0:
		case s.end:
			return 0, 0, nil, io.EOF
		default:
			n = copy(b, s.data)
			s.data = s.data[n:]
			if len(s.data) == 0 {
				w.segments = w.segments[1:]
			}
		}
	}
	return n, wait, w.changed, nil
}

// stream is one end of a connection.
type stream struct {
	in, out *pipe
	closing sync.Once
	dialer  string // of an accepted Raft stream: the authenticated node ID, or empty
}

// PeerName implements peer.NamedStream.
func (s *stream) PeerName() string { return s.dialer }

func connect(n *Network, from, to string) (*stream, *stream) {
	there, back := newPipe(n, from, to), newPipe(n, to, from)
	return &stream{in: back, out: there}, &stream{in: there, out: back}
}

func (s *stream) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return s.in.read(b)
}

func (s *stream) Write(b []byte) (int, error) {
	if err := s.out.write(segment{data: append([]byte(nil), b...)}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Close lets the other end read what was written before.
func (s *stream) Close() error {
	s.closing.Do(func() {
		_ = s.out.write(segment{end: true}) // fails if the stream was reset
		s.in.fail(net.ErrClosed)
	})
	return nil
}

// DropUndelivered discards what was written to a connection of a Network and has not arrived, as when its
// host loses power.
func DropUndelivered(conn net.Conn) {
	if s, ok := conn.(*stream); ok {
		s.out.edit(func() { s.out.segments = nil })
	}
}

// reset breaks both ends at once.
func (s *stream) reset() {
	s.in.fail(syscall.ECONNRESET)
	s.out.fail(syscall.ECONNRESET)
}

func (s *stream) LocalAddr() net.Addr  { return address(s.out.from) }
func (s *stream) RemoteAddr() net.Addr { return address(s.out.to) }

func (s *stream) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }
func (s *stream) SetReadDeadline(t time.Time) error {
	s.in.edit(func() { s.in.deadline = t })
	return nil
}
func (s *stream) SetWriteDeadline(time.Time) error { return nil } // writes never wait
