package plain

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// body is the body of a request.
type body struct {
	c           *conn
	remaining   int // bytes that the handler has not read yet
	deadlineSet bool
	cancel      context.CancelFunc
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.remaining == 0 {
		return 0, io.EOF
	}
	p = p[:min(len(p), b.remaining)]
	if buffered := b.c.unread; len(buffered) > 0 {
		n := copy(p, buffered)
		b.c.unread = buffered[n:]
		b.remaining -= n
		return n, nil
	}
	if !b.deadlineSet {
		b.deadlineSet = true
		if err := b.c.SetReadDeadline(deadline(time.Now(), b.c.l.server.ReadTimeout)); err != nil {
			return 0, err
		}
	}
	n, err := b.c.Conn.Read(p)
	b.remaining -= n
	if b.remaining == 0 {
		b.c.watch.arm(b.cancel)
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Came reports whether the whole body has arrived, so that reading it will not
// block.
func (b *body) Came() bool { return b.remaining <= len(b.c.unread) }

// Close implements io.Closer.
func (b *body) Close() error { return nil }

// discard reads the rest of the body, and reports whether it was complete.
func (b *body) discard() bool {
	_, err := io.Copy(io.Discard, b)
	return err == nil && b.remaining == 0
}

// disconnectWatch detects a client that disconnects during a slow request. Fast
// requests need no extra goroutine.
type disconnectWatch struct {
	mu           sync.Mutex
	cancel       context.CancelFunc // cancels the current request once it has fully arrived; otherwise nil
	serial       int                // number of that request
	polledSerial int                // serial at the previous poll
	done         chan struct{}      // closed when the reading goroutine exits; nil if there is none
	next         []byte             // the start of the next request, if the goroutine read that instead of EOF
}

// arm is called once a request has fully arrived.
func (w *disconnectWatch) arm(cancel context.CancelFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cancel = cancel
	w.serial++
}

// poll starts watching for a disconnect if the same request was already in progress
// at the previous poll.
func (w *disconnectWatch) poll(c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.cancel == nil || w.done != nil:
	case w.polledSerial != w.serial:
		w.polledSerial = w.serial
	default:
		w.done = make(chan struct{})
		go w.read(c, w.cancel, w.done)
	}
}

func (w *disconnectWatch) read(c *conn, cancel context.CancelFunc, done chan<- struct{}) {
	defer close(done)
	var b [1]byte
	n, err := c.Conn.Read(b[:])
	w.next = append(w.next, b[:n]...)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		cancel()
	}
}

// disarm is called after the response is sent. It reports whether the connection is
// still readable.
func (w *disconnectWatch) disarm(c *conn) bool {
	w.mu.Lock()
	done := w.done
	w.cancel, w.done = nil, nil
	w.mu.Unlock()
	if done == nil {
		return true
	}
	if c.SetReadDeadline(time.Unix(1, 0)) != nil { // interrupt the read
		return false
	}
	<-done
	c.unread = append(c.unread, w.next...)
	w.next = nil
	return c.SetReadDeadline(deadline(time.Now(), c.l.server.IdleTimeout)) == nil
}
