package raftnet

import (
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// Limits caps the resources that peers and unauthenticated clients can make a node
// use. A zero field takes its value from DefaultLimits.
type Limits struct {
	// HandshakesMax limits the accepted connections that are in the handshake;
	// further ones wait. It is separate from the next two limits, so that
	// unauthenticated clients cannot use up the slots of peers.
	HandshakesMax int
	// RaftStreamsMax limits the open inbound Raft streams.
	RaftStreamsMax int
	// CallConnsMax limits the open inbound call connections.
	CallConnsMax int

	// HandshakeTimeout limits the duration of the handshake, on each side.
	HandshakeTimeout time.Duration
	// CallIdleTimeout is how long the dialer keeps an idle call connection. The
	// acceptor waits twice as long, so that it does not close a connection that is
	// about to be used.
	CallIdleTimeout time.Duration
	// CallReadTimeout limits the time from the first to the last byte of a request.
	CallReadTimeout time.Duration
	// CallWriteTimeout limits the time to write a response.
	CallWriteTimeout time.Duration

	// CallsMax limits the calls that are served concurrently. Further calls get
	// peer.CodeBusy.
	CallsMax int
	// CallBytesInFlightMax limits the total size of the requests being served.
	// Further calls get peer.CodeBusy. It must be at least peer.CallBytesMax.
	CallBytesInFlightMax int
	// CallsPerPeerMax limits the concurrent calls to one peer, each of which has
	// its own connection. Further calls wait.
	CallsPerPeerMax int
	// DialsPerPeerMax limits the concurrent dials to one peer. A further call waits
	// for a dial slot or for an idle connection, whichever comes first.
	DialsPerPeerMax int
	// IdleConnsPerPeerMax limits the idle connections that are kept to one peer.
	IdleConnsPerPeerMax int

	// CloseTimeout is how long Close waits for handlers after canceling their
	// contexts.
	CloseTimeout time.Duration

	// LogInterval is the minimum time between log messages about the same kind of
	// rejection.
	LogInterval time.Duration
}

// DefaultLimits returns limits that suit a cluster of up to nine nodes.
func DefaultLimits() Limits {
	return Limits{
		HandshakesMax:        256,
		RaftStreamsMax:       256,
		CallConnsMax:         4096,
		HandshakeTimeout:     5 * time.Second,
		CallIdleTimeout:      90 * time.Second,
		CallReadTimeout:      10 * time.Second,
		CallWriteTimeout:     10 * time.Second,
		CallsMax:             2048,
		CallBytesInFlightMax: 256 << 20,
		CallsPerPeerMax:      512,
		DialsPerPeerMax:      16,
		IdleConnsPerPeerMax:  512,
		CloseTimeout:         2 * time.Second,
		LogInterval:          time.Minute,
	}
}

// maxPriorityCalls limits the concurrently served calls of the verbs that a peer
// sends few of (peer.Verb.IsPriority). They do not count against Limits.CallsMax. The
// limit applies separately to reads, so that they never take a renewal's slot.
const maxPriorityCalls = 64

// Limits that are part of the protocol.
const (
	maxClusterIDLen = 128  // bytes
	maxServerIDLen  = 128  // bytes
	maxMessageLen   = 1024 // bytes of an error message
)

// With these TCP keep-alive settings, a dead peer is detected within about 25
// seconds.
const (
	keepAliveIdle     = 10 * time.Second
	keepAliveInterval = 5 * time.Second
	keepAliveCount    = 3
)

// The range of the backoff after a failed accept, for example when the process is
// out of file descriptors.
const (
	minAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay = time.Second
)

// withDefaults returns l with its zero fields filled in, or an error that names an
// invalid field.
func (l Limits) withDefaults() (Limits, error) {
	d := DefaultLimits()
	for _, f := range []struct {
		name     string
		v        *int
		fallback int
	}{
		{"HandshakesMax", &l.HandshakesMax, d.HandshakesMax},
		{"RaftStreamsMax", &l.RaftStreamsMax, d.RaftStreamsMax},
		{"CallConnsMax", &l.CallConnsMax, d.CallConnsMax},
		{"CallsMax", &l.CallsMax, d.CallsMax},
		{"CallBytesInFlightMax", &l.CallBytesInFlightMax, d.CallBytesInFlightMax},
		{"CallsPerPeerMax", &l.CallsPerPeerMax, d.CallsPerPeerMax},
		{"DialsPerPeerMax", &l.DialsPerPeerMax, d.DialsPerPeerMax},
		{"IdleConnsPerPeerMax", &l.IdleConnsPerPeerMax, d.IdleConnsPerPeerMax},
	} {
		if *f.v < 0 {
			return l, fmt.Errorf("limit %s is negative: %d", f.name, *f.v)
		}
		if *f.v == 0 {
			*f.v = f.fallback
		}
	}
	for _, f := range []struct {
		name     string
		v        *time.Duration
		fallback time.Duration
	}{
		{"HandshakeTimeout", &l.HandshakeTimeout, d.HandshakeTimeout},
		{"CallIdleTimeout", &l.CallIdleTimeout, d.CallIdleTimeout},
		{"CallReadTimeout", &l.CallReadTimeout, d.CallReadTimeout},
		{"CallWriteTimeout", &l.CallWriteTimeout, d.CallWriteTimeout},
		{"CloseTimeout", &l.CloseTimeout, d.CloseTimeout},
		{"LogInterval", &l.LogInterval, d.LogInterval},
	} {
		if *f.v < 0 {
			return l, fmt.Errorf("limit %s is negative: %v", f.name, *f.v)
		}
		if *f.v == 0 {
			*f.v = f.fallback
		}
	}
	if l.CallBytesInFlightMax < peer.CallBytesMax {
		return l, fmt.Errorf("limit CallBytesInFlightMax is %d bytes, but must be at least the maximum size of one call (%d)", l.CallBytesInFlightMax, peer.CallBytesMax)
	}
	return l, nil
}
