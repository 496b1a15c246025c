package raftnet

import (
	"net"
	"sync"
	"time"
)

// raftConn is a stream that Raft has dialed. Raft sets one deadline per message,
// with little regard for its size: half a megabyte of a snapshot counts as small.
// On a slow network, a message would time out again and again while it is making
// progress, and never reach the follower. So the deadline is extended while the
// peer's kernel acknowledges bytes, and expires only after a whole timeout without
// progress.
type raftConn struct {
	*trackedConn
	reads, writes progressDeadline
}

func newRaftConn(l *trackedConn) *raftConn {
	progress := func() (uint64, time.Duration, bool) { return bytesAcked(l.raw) }
	return &raftConn{
		trackedConn: l,
		reads:       progressDeadline{set: l.Conn.SetReadDeadline, progress: progress},
		writes:      progressDeadline{set: l.Conn.SetWriteDeadline, progress: progress},
	}
}

// SetDeadline implements net.Conn.
func (r *raftConn) SetDeadline(t time.Time) error {
	if err := r.SetReadDeadline(t); err != nil {
		return err
	}
	return r.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (r *raftConn) SetReadDeadline(t time.Time) error { return r.reads.reset(t) }

// SetWriteDeadline implements net.Conn.
func (r *raftConn) SetWriteDeadline(t time.Time) error { return r.writes.reset(t) }

// Close implements net.Conn.
func (r *raftConn) Close() error {
	r.reads.stop()
	r.writes.stop()
	return r.trackedConn.Close()
}

var _ net.Conn = (*raftConn)(nil)

// progressDeadline is a deadline that is extended while the connection makes
// progress.
type progressDeadline struct {
	// set sets the connection's real deadline. It is given a time only once this
	// deadline has expired, because a TLS write cannot be resumed after a timeout.
	set func(time.Time) error
	// progress returns how many bytes the peer has acknowledged and the time since
	// its last ACK, or false if that is unknown.
	progress func() (bytes uint64, ago time.Duration, known bool)

	mu    sync.Mutex
	timer *time.Timer
	// generation distinguishes the current timer from earlier ones.
	generation uint64
	expired    bool
	lastAcked  uint64 // bytes acknowledged at the last extension
}

// reset replaces the deadline with t.
func (d *progressDeadline) reset(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancelLocked()
	if d.expired || t.IsZero() {
		d.expired = false
		if err := d.set(time.Time{}); err != nil {
			return err
		}
	}
	if !t.IsZero() {
		generation, grace := d.generation, time.Until(t)
		d.timer = time.AfterFunc(grace, func() { d.onTimer(generation, grace) })
	}
	return nil
}

func (d *progressDeadline) onTimer(generation uint64, grace time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if generation != d.generation {
		return
	}
	// A peer that has stopped reading still sends ACKs, so require that the byte
	// count has grown.
	bytes, ago, known := d.progress()
	if known && bytes > d.lastAcked && ago < grace {
		d.lastAcked = bytes
		d.timer = time.AfterFunc(grace-ago, func() { d.onTimer(generation, grace) })
		return
	}
	d.expired = true
	_ = d.set(time.Unix(1, 0)) // fails only if the connection is already closed
}

func (d *progressDeadline) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancelLocked()
}

func (d *progressDeadline) cancelLocked() {
	d.generation++
	if d.timer != nil {
		d.timer.Stop()
	}
}
