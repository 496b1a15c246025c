package raftnet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// session serves the calls of one inbound connection.
type session struct {
	n      *Net
	link   *trackedConn
	r      *bufio.Reader
	caller string // the caller's cluster ID at the handshake

	// ctx is canceled when the connection closes. It is the parent of the handlers'
	// contexts.
	ctx    context.Context
	cancel context.CancelFunc

	mu     sync.Mutex // serializes writes, and guards the fields below
	buf    []byte
	active int // requests that have started to arrive and have no response yet
}

// request is a received call.
type request struct {
	requestHeader
	body []byte
}

// serve starts serving a connection's calls. It returns after the first call, and
// other goroutines serve the rest; see serveNext.
func (n *Net) serve(l *trackedConn, caller string) {
	s := &session{n: n, link: l, r: bufio.NewReaderSize(l, callBufferLen), caller: caller}
	s.ctx, s.cancel = context.WithCancel(n.ctx)
	if n.config.PeerName != nil {
		s.ctx = peer.WithName(s.ctx, l.PeerName())
	}
	s.setIdleDeadline()
	s.serveNext()
}

// serveNext reads one request, starts a new goroutine to read the next, and then
// handles the request. Each request is thus handled by the goroutine that it woke,
// and a disconnect is noticed while the handler runs. The calling goroutine must be
// counted in n.running.
func (s *session) serveNext() {
	for {
		req, rejected, err := s.read()
		if err != nil {
			s.close()
			return
		}
		if rejected != nil {
			if !s.respond(req.sequence, nil, rejected) {
				s.close()
				return
			}
			continue
		}
		s.n.running.Go(s.serveNext)
		s.handle(req)
		return
	}
}

func (s *session) close() {
	s.link.abort()
	s.cancel()
}

// setIdleDeadline sets the time by which the next request must start to arrive.
func (s *session) setIdleDeadline() {
	s.link.SetReadDeadline(time.Now().Add(2 * s.n.limits.CallIdleTimeout)) //nolint:errcheck // the read that follows fails as well
}

// read reads the next request. It discards the body of a rejected request. An error
// means that the connection is unusable.
func (s *session) read() (req request, rejected *peer.Error, err error) {
	if _, err := s.r.Peek(1); err != nil {
		return req, nil, err
	}
	s.mu.Lock()
	s.active++
	s.mu.Unlock()
	if err := s.link.SetReadDeadline(time.Now().Add(s.n.limits.CallReadTimeout)); err != nil {
		return req, nil, err
	}
	req.requestHeader, err = readRequestHeader(s.r)
	if err != nil {
		return req, nil, err
	}
	s.n.counters.received.Add(1)
	if req.bodyLen > peer.CallBytesMax {
		// The body is too large to skip, so close the connection after this
		// response.
		s.respond(req.sequence, nil, rejection(peer.CodeTooLarge, "the peer request has %d bytes; the limit is %d", req.bodyLen, peer.CallBytesMax))
		return req, nil, errNotProtocol
	}
	if rejected = s.acquireSlot(req.requestHeader); rejected != nil {
		_, err = s.r.Discard(int(req.bodyLen))
	} else {
		req.body = make([]byte, req.bodyLen)
		if _, err = io.ReadFull(s.r, req.body); err != nil {
			s.releaseSlot(req.requestHeader)
		}
	}
	if err == nil {
		err = s.link.SetReadDeadline(time.Time{})
	}
	return req, rejected, err
}

// acquireSlot admits a call and reserves its resources before its body is read, or
// returns the reason for rejecting it.
func (s *session) acquireSlot(h requestHeader) *peer.Error {
	if rejected := admit(*s.n.clusterID.Load(), s.caller, kindCall, h.verb); rejected != nil {
		if rejected.Code == peer.CodeOtherCluster {
			s.n.logRejection(rejectOtherCluster, s.link, rejected.Message)
		}
		return rejected
	}
	if h.verb == 0 {
		return rejection(peer.CodeBadRequest, "0 is not a valid type of peer request")
	}
	if s.n.handler.Load() == nil {
		return rejection(peer.CodeNotReady, "this node is not ready to serve requests yet")
	}
	if !s.n.slotsFor(h.verb).tryAcquire() {
		s.n.counters.busy.Add(1)
		return rejection(peer.CodeBusy, "this node is busy: it is already handling %d peer requests", s.n.limits.CallsMax)
	}
	if s.n.callBytes.Add(int64(h.bodyLen)) > int64(s.n.limits.CallBytesInFlightMax) {
		s.releaseSlot(h)
		s.n.counters.busy.Add(1)
		return rejection(peer.CodeBusy, "this node is busy: peer requests in progress already use %d bytes", s.n.limits.CallBytesInFlightMax)
	}
	return nil
}

// slotsFor returns the semaphore for calls of a verb. Priority verbs have their
// own, so that leadership checks and lease renewals get through however many claims
// and searches are in flight.
func (n *Net) slotsFor(v peer.Verb) semaphore {
	if v == peer.VerbReadIndex {
		return n.readCalls
	}
	if v.IsPriority() {
		return n.priorityCalls
	}
	return n.calls
}

func (s *session) releaseSlot(h requestHeader) {
	s.n.callBytes.Add(-int64(h.bodyLen))
	s.n.slotsFor(h.verb).release()
}

// handle serves one request.
func (s *session) handle(req request) {
	ok := false // stays false if the handler calls runtime.Goexit
	defer func() {
		if !ok {
			s.close()
		}
	}()
	body, rejected := s.invoke(req)
	ok = s.respond(req.sequence, body, rejected)
}

// invoke calls the handler.
func (s *session) invoke(req request) (body []byte, rejected *peer.Error) {
	// Release before responding, so that the caller's next call finds the slot
	// free.
	defer s.releaseSlot(req.requestHeader)
	ctx, cancel := s.ctx, context.CancelFunc(nil)
	if req.timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, req.timeout)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			s.n.counters.panicked.Add(1)
			s.n.log.Error("panic while handling a peer request", "call", req.verb, "from", s.link.RemoteAddr().String(), "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			body, rejected = nil, rejection(peer.CodeInternal, "panic while handling a peer request of type %d: %v", req.verb, p)
		}
	}()
	body, err := (*s.n.handler.Load()).HandlePeer(ctx, req.verb, req.body)
	switch {
	case err == nil && len(body) > peer.CallBytesMax:
		return nil, rejection(peer.CodeInternal, "the response has %d bytes; the limit is %d", len(body), peer.CallBytesMax)
	case err == nil:
		return body, nil
	case errors.As(err, &rejected) && rejected.Code != statusOK:
		return nil, rejected
	}
	return nil, rejection(peer.CodeInternal, "%v", err)
}

// respond writes a response, and reports whether the connection is still usable.
func (s *session) respond(sequence uint32, body []byte, rejected *peer.Error) bool {
	h := responseHeader{sequence: sequence}
	if rejected != nil {
		h.status = byte(rejected.Code)
		body = []byte(truncateMessage(rejected.Message))
	}
	h.bodyLen = uint32(len(body)) //nolint:gosec // checked by invoke, or shortened
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active--; s.active == 0 {
		s.setIdleDeadline() // before the response, which triggers the next request
	}
	if err := s.link.SetWriteDeadline(time.Now().Add(s.n.limits.CallWriteTimeout)); err != nil {
		return false
	}
	var err error
	s.buf, err = writeMessage(s.link, appendResponseHeader(s.buf[:0], h), body)
	return err == nil
}
