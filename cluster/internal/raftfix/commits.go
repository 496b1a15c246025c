package raftfix

import (
	"errors"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/pace"
)

// maxNotices limits the commit notices in flight to a distant follower. A near one
// gets one at a time.
const maxNotices = 8

// SendCommitIndex sends the commit index to the followers that have all entries up to
// index but do not know yet that they are committed. Raft itself does so only with
// the next entry or after its CommitTimeout, and readers on a follower wait until
// then. SendCommitIndex does not wait for responses.
//
// The notice is an ordinary AppendEntries request without entries. It refers to the
// last entry that the follower acknowledged, so it is safe whenever it arrives.
func (t Transport) SendCommitIndex(f *Followers, servers []raft.Server, term, index uint64) {
	for _, s := range servers {
		limit := 1
		if t.leadership.follower(term, s.ID).roundTrip.Get() >= pace.MinRoundTrip {
			limit = maxNotices
		}
		if args := f.beginNotice(s.ID, term, index, limit); args != nil {
			go t.sendCommitNotices(f, s, args, limit)
		}
	}
}

// sendCommitNotices sends args, and then any notice that has waited for it. A notice
// that fails stays pending, and Followers.Answered reports it at the next response.
func (t Transport) sendCommitNotices(f *Followers, s raft.Server, args *raft.AppendEntriesRequest, limit int) {
	for ; args != nil; args = f.beginNotice(s.ID, args.Term, 0, limit) {
		if t.checkMaySend(args.Term) != nil || !t.hooks.Sends(args.Term, s.ID, s.Address) {
			f.endNotice(s.ID, args)
			return
		}
		var resp raft.AppendEntriesResponse
		err := t.notices.AppendEntries(s.ID, t.hooks.target(s.ID, s.Address), args, &resp)
		if err == nil {
			f.Answered(s.ID, args, &resp)
		}
		f.endNotice(s.ID, args)
		if err != nil || !resp.Success {
			return // Raft detects a failed follower itself
		}
	}
}

// beginNotice returns the request that tells a follower the commit index. It
// returns nil if there is nothing to send, or if limit notices are in flight, in
// which case this one follows them.
func (f *Followers) beginNotice(id raft.ServerID, term, index uint64, limit int) *raft.AppendEntriesRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	known, ok := f.byID[id]
	if !ok || f.term != term {
		return nil
	}
	known.pendingCommit = max(known.pendingCommit, index)
	f.byID[id] = known
	if !known.needsNotice() || known.notices >= limit {
		return nil
	}
	known.notices++
	known.sentCommit = known.pendingCommit
	f.byID[id] = known
	return &raft.AppendEntriesRequest{
		RPCHeader: known.header, Term: term,
		PrevLogEntry: known.Match, PrevLogTerm: known.matchTerm, LeaderCommitIndex: known.sentCommit,
	}
}

// endNotice records that a request from beginNotice is no longer in flight.
func (f *Followers) endNotice(id raft.ServerID, args *raft.AppendEntriesRequest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known, ok := f.byID[id]
	if !ok || f.term != args.Term {
		return
	}
	known.notices--
	if known.sentCommit == args.LeaderCommitIndex {
		known.sentCommit = 0
	}
	f.byID[id] = known
}

// needsNotice reports whether a commit index is pending for which the follower has
// all entries.
func (f Follower) needsNotice() bool {
	return f.pendingCommit > max(f.knownCommit, f.sentCommit) && f.pendingCommit <= f.Match
}

// newNoticeTransport returns a transport with its own connections. After a peer's
// restart, each pooled connection fails one call, so a larger shared pool would cost
// votes and heartbeats.
func newNoticeTransport(stream raft.StreamLayer, timeout time.Duration, log hclog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: dialOnlyLayer{stream, make(chan struct{})}, MaxPool: maxNotices, Timeout: timeout, Logger: log,
	})
}

// Close implements raft.WithClose.
func (t Transport) Close() error { return errors.Join(t.notices.Close(), t.NetworkTransport.Close()) }

// dialOnlyLayer dials through a stream layer on which another transport accepts.
type dialOnlyLayer struct {
	raft.StreamLayer
	closed chan struct{}
}

// Accept implements net.Listener.
func (l dialOnlyLayer) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener. raft.NetworkTransport calls it only once.
func (l dialOnlyLayer) Close() error {
	close(l.closed)
	return nil
}
