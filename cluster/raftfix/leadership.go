package raftfix

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/pace"
)

// maxResignation limits how long a resignation stops messages. Raft steps down much sooner, unless
// the leader has just become the only voter.
const maxResignation = 30 * time.Second

var errResigned = errors.New("this node has resigned as the leader")

// leadership is a Transport's state for the last term in which its server was the leader.
type leadership struct {
	resigned atomic.Pointer[resignation]

	mu        sync.Mutex
	term      uint64
	followers map[raft.ServerID]*sendState
}

type resignation struct {
	term uint64
	at   time.Time
}

// sendState describes the messages to one follower.
type sendState struct {
	heartbeat atomic.Pointer[heartbeatCall] // the one whose response Raft has not seen, or nil
	// roundTrip is the time of a heartbeat, which does not wait in the pipeline.
	roundTrip pace.Estimate
	failed    atomic.Bool // see SendFailed
}

// follower returns a follower's state in term. That of an earlier term is not kept.
func (l *leadership) follower(term uint64, id raft.ServerID) *sendState {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.term {
		return new(sendState)
	}
	if term > l.term || l.followers == nil {
		l.term, l.followers = term, map[raft.ServerID]*sendState{}
	}
	if l.followers[id] == nil {
		l.followers[id] = new(sendState)
	}
	return l.followers[id]
}

// SendFailed reports whether the last attempt of term to send entries to a follower failed. That does
// not happen on a link that is merely slow, because the network extends a deadline while bytes arrive.
func (t Transport) SendFailed(term uint64, id raft.ServerID) bool {
	return t.leadership.follower(term, id).failed.Load()
}

// Resign stops the entries, snapshots and heartbeats of term, so that Raft steps down and the others elect
// a leader. Unlike a transfer, it needs neither this server's disk nor a follower with the complete log.
func (t Transport) Resign(term uint64) { t.leadership.resigned.Store(&resignation{term, time.Now()}) }

func (t Transport) hasResigned(term uint64) bool {
	r := t.leadership.resigned.Load()
	return r != nil && r.term == term && time.Since(r.at) < maxResignation
}

// A snapshotReader fails once the leader of term has resigned. While a follower receives
// a snapshot, it can neither vote nor hear from the next leader.
type snapshotReader struct {
	data      io.Reader
	transport Transport
	term      uint64
}

// Read implements io.Reader.
func (r snapshotReader) Read(p []byte) (int, error) {
	if r.transport.hasResigned(r.term) {
		return 0, errResigned
	}
	return r.data.Read(p)
}
