package raftnet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Stats holds counters since Listen, and gauges, for metrics.
type Stats struct {
	// Rejected connections, by reason.
	Garbage      uint64 // did not speak the protocol
	Handshakes   uint64 // did not finish the handshake
	OtherCluster uint64
	Full         uint64 // over a connection limit
	OtherRefused uint64

	CallsAnswered uint64 // including rejected calls
	CallsBusy     uint64 // of these, rejected with peer.CodeBusy
	CallsPanicked uint64 // of these, calls whose handler panicked
	CallsMade     uint64
	Dialed        uint64 // connections opened to peers

	CallsInFlight int // being served
	RaftStreams   int // open inbound streams
	CallConns     int // open inbound call connections
}

type counters struct {
	rejected                                  [numRejectReasons]atomic.Uint64
	received, busy, panicked, made, connected atomic.Uint64
}

// Stats returns the current counters and gauges.
func (n *Net) Stats() Stats {
	c := &n.counters
	return Stats{
		Garbage:       c.rejected[rejectNotProtocol].Load(),
		Handshakes:    c.rejected[rejectHandshake].Load(),
		OtherCluster:  c.rejected[rejectOtherCluster].Load(),
		Full:          c.rejected[rejectFull].Load(),
		OtherRefused:  c.rejected[rejectOther].Load(),
		CallsAnswered: c.received.Load(),
		CallsBusy:     c.busy.Load(),
		CallsPanicked: c.panicked.Load(),
		CallsMade:     c.made.Load(),
		Dialed:        c.connected.Load(),
		CallsInFlight: n.calls.inUse() + n.priorityCalls.inUse() + n.readCalls.inUse(),
		RaftStreams:   n.raftStreams.inUse(),
		CallConns:     n.callConns.inUse(),
	}
}

// rejectReason classifies rejected connections.
type rejectReason int

const (
	rejectNotProtocol rejectReason = iota
	rejectHandshake
	rejectOtherCluster
	rejectFull
	rejectOther
	rejectAcceptError
	numRejectReasons
)

// logRejection logs a rejected connection, subject to the rate limit, and then
// counts it. In that order, whatever is counted has already been logged.
func (n *Net) logRejection(reason rejectReason, l *trackedConn, message string) {
	n.rejections.warn(reason, "peer connection refused", "from", l.RemoteAddr().String(), "reason", message)
	n.counters.rejected[reason].Add(1)
}

// rejectionLog logs at most one rejection per reason and interval, so that a port
// scan cannot fill the log.
type rejectionLog struct {
	log      hclog.Logger
	interval time.Duration
	now      func() time.Time

	mu         sync.Mutex
	next       [numRejectReasons]time.Time
	suppressed [numRejectReasons]int
}

func (r *rejectionLog) warn(reason rejectReason, message string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if now.Before(r.next[reason]) {
		r.suppressed[reason]++
		return
	}
	r.next[reason] = now.Add(r.interval)
	if r.suppressed[reason] > 0 {
		args = append(args, "not_logged_before", r.suppressed[reason])
		r.suppressed[reason] = 0
	}
	r.log.Warn(message, args...)
}
