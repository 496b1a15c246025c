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

var (
	errResigned = errors.New("this node has resigned as the leader")
	errDeposed  = errors.New("the term in which this node was the leader has ended")
)

// leadership is a Transport's state for the last term in which its server was the leader.
type leadership struct {
	server   atomic.Pointer[raft.Raft] // nil until Raft has started
	log      raft.LogStore             // set before Raft starts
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

// checkMaySend decides whether this server may still send a message as the leader of term. Call it after the
// message is complete. Raft builds a message from several reads, and does not check that it still leads, so the
// message may mix in the entries or the commit index of a successor. A follower that is still in the old term would
// accept it. A server enters the successor's term before it takes anything from it, so an unchanged term proves
// that the message is consistent, however late it arrives.
func (t Transport) checkMaySend(term uint64) error {
	if server := t.leadership.server.Load(); server != nil && server.CurrentTerm() > term {
		return errDeposed
	}
	if r := t.leadership.resigned.Load(); r != nil && r.term == term && time.Since(r.at) < maxResignation {
		return errResigned
	}
	return nil
}

// A snapshotReader fails once the leader of term has resigned or been deposed. While a follower receives
// a snapshot, it can neither vote nor hear from the next leader.
type snapshotReader struct {
	data      io.Reader
	transport Transport
	term      uint64
}

// Read implements io.Reader.
func (r snapshotReader) Read(p []byte) (int, error) {
	if err := r.transport.checkMaySend(r.term); err != nil {
		return 0, err
	}
	return r.data.Read(p)
}
