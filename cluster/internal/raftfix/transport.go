package raftfix

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// Transport wraps raft.NetworkTransport with six changes, the first five for
// safety.
//
// It sends nothing in a term that has ended; see checkMaySend.
//
// It has no fast path for heartbeats. On that path, a heartbeat raises the term
// from the transport's goroutine while the leader loop is still appending, so a
// deposed leader stamps entries with a term it never won (hashicorp/raft issue
// 695). Without it, Raft's main loop handles heartbeats in order.
//
// A follower's acknowledgement reaches Raft only once this node has the entries on
// its own disk, as logstore.Ahead requires.
//
// Connections are pooled per server, not per address. Raft keeps sending to a
// removed server for a while. A new server at that address must not accept those
// messages, because a snapshot would truncate entries that it has acknowledged.
//
// A follower commits only entries that are known to match the leader's (Raft paper,
// figure 2: min(leaderCommit, index of last new entry)). hashicorp/raft commits up
// to the end of the follower's log, whose tail may come from another leader.
//
// A follower that returns gets entries immediately. After each failed
// AppendEntries, Raft doubles its backoff, up to ten seconds, even if heartbeats
// succeed meanwhile. So Transport retries the call itself for as long as it is
// still relevant.
//
// If the network authenticates peers, Transport also verifies the sender of each
// message; see peerMux.
type Transport struct {
	*raft.NetworkTransport
	hooks Hooks
	mux   *peerMux // nil if streams are not authenticated

	failover   *failover
	leadership *leadership
	notices    *raft.NetworkTransport // see SendCommitIndex
}

// Hooks connect a Transport to its node.
type Hooks struct {
	// Written blocks until this node has the entry at index on disk; see
	// logstore.Ahead.
	Written func(index uint64, cancel <-chan struct{}) error
	// Sends reports whether this node is the leader of term and has the server id
	// configured at addr.
	Sends   func(term uint64, id raft.ServerID, addr raft.ServerAddress) bool
	Stopped <-chan struct{}
	// Cleared is closed once this server may vote and accept entries. Until then, it
	// accepts no streams and wins no election. If it is nil, there is no such wait.
	Cleared <-chan struct{}
	// AddressOf returns a server's actual address, given its configured one. Optional.
	AddressOf func(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress
	// HandOver is the timeout for a follower to acknowledge a leadership transfer.
	// If it is zero, the transport's general timeout applies.
	HandOver time.Duration
	// Answered is called with every AppendEntries response. Optional.
	Answered func(raft.ServerID, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse)
	// Flush estimates the flush time of the disks for which an election waits. If it is nil, the
	// election timeout is fixed.
	Flush func() time.Duration
	// Follows reports whether a server responds that its term is no later than term. The response
	// must not wait for that server's disk. Optional.
	Follows func(term uint64, s raft.Server) bool
}

// address returns a server's actual address.
func (h Hooks) address(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	if h.AddressOf != nil {
		return h.AddressOf(id, configured)
	}
	return configured
}

// target returns the dial target for a stream to a server.
func (h Hooks) target(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	return peer.StreamTarget(id, h.address(id, configured))
}

func (h Hooks) follows(term uint64, id raft.ServerID, configured raft.ServerAddress) bool {
	return h.Follows != nil && h.Follows(term, raft.Server{ID: id, Address: h.address(id, configured)})
}

func (h Hooks) isCleared() bool {
	if h.Cleared == nil {
		return true
	}
	select {
	case <-h.Cleared:
		return true
	default:
		return false
	}
}

func (h Hooks) observeResponse(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if h.Answered != nil {
		h.Answered(id, args, resp)
	}
}

// resendDelay is the delay before a failed AppendEntries is retried.
const resendDelay = 100 * time.Millisecond

// maxIdleConnsPerPeer is the size of the connection pool for each peer.
const maxIdleConnsPerPeer = 3

// NewTransport returns a transport over the peer network n. The timeout is as in
// raft.NetworkTransportConfig.
func NewTransport(n peer.Network, timeout time.Duration, log hclog.Logger, h Hooks) Transport {
	log = Quiet(log.Named("transport"), h.Stopped)
	stream, mux := n.Raft(), (*peerMux)(nil)
	if h.Cleared != nil {
		stream = &gatedLayer{StreamLayer: stream, cleared: h.Cleared, closed: make(chan struct{})}
	}
	if peer.AuthenticatesPeers(n) {
		mux = newPeerMux(stream, timeout, log)
		stream = mux
	}
	return Transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  stream,
		MaxPool: maxIdleConnsPerPeer,
		Timeout: timeout,
		Logger:  log,

		MaxRPCsInFlight: maxWindow,
	}), h, mux, &failover{stream: stream}, new(leadership), newNoticeTransport(stream, timeout, log)}
}

// Consumer implements raft.Transport.
func (t Transport) Consumer() <-chan raft.RPC {
	if t.mux != nil {
		return t.mux.rpcs
	}
	return t.NetworkTransport.Consumer()
}

// SetHeartbeatHandler ignores the handler, which disables the heartbeat fast path.
func (Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// clampCommit limits the request's commit index to the last entry that the request
// proves to match.
func clampCommit(args *raft.AppendEntriesRequest) {
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
}

// AppendEntries implements raft.Transport.
func (t Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := fillMessage(args, t.leadership.log); err != nil {
		return err
	}
	clampCommit(args)
	for {
		if err := t.checkMaySend(args.Term); err != nil {
			return err
		}
		if isHeartbeat(args) {
			return t.heartbeat(id, target, *args, resp)
		}
		err := t.NetworkTransport.AppendEntries(id, t.hooks.target(id, target), args, resp)
		t.leadership.follower(args.Term, id).failed.Store(err != nil)
		if err == nil {
			t.hooks.observeResponse(id, args, resp)
			return t.awaitLocalWrite(args, resp, t.hooks.Stopped)
		}
		if !t.sleep(resendDelay) || !t.hooks.Sends(args.Term, id, target) {
			return err
		}
	}
}

// isHeartbeat reports whether args is one of the heartbeats that Raft sends
// independently of replication.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// RequestVote implements raft.Transport.
func (t Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.NetworkTransport.RequestVote(id, t.hooks.target(id, target), args, resp)
}

// RequestPreVote implements raft.WithPreVote. Until the server is cleared to vote,
// every pre-vote fails, so that its term stays as it was on disk. A denied
// pre-vote may be repeated; see preVote and awaitNextTurn.
func (t Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !t.hooks.isCleared() {
		resp.Term = args.Term
		return nil
	}
	if e := t.failover.election.Load(); e != nil {
		return t.preVote(e, id, target, args, resp)
	}
	return t.NetworkTransport.RequestPreVote(id, t.hooks.target(id, target), args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkMaySend(args.Term); err != nil {
		return err
	}
	return t.NetworkTransport.InstallSnapshot(id, t.hooks.target(id, target), args, resp, snapshotReader{data, t, args.Term})
}

var errTimeoutNowExpired = errors.New("the follower did not confirm the leadership transfer in time")

// TimeoutNow implements raft.Transport, with the timeout Hooks.HandOver. Raft
// accepts no commands until this call returns, even after it has abandoned the
// transfer.
func (t Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	if t.hooks.HandOver <= 0 {
		return t.NetworkTransport.TimeoutNow(id, t.hooks.target(id, target), args, resp)
	}
	timer := time.NewTimer(t.hooks.HandOver)
	defer timer.Stop()
	var result raft.TimeoutNowResponse // the call may outlive this function, so it must not write to resp
	done := make(chan error, 1)
	go func() { done <- t.NetworkTransport.TimeoutNow(id, t.hooks.target(id, target), args, &result) }()
	select {
	case err := <-done:
		*resp = result
		return err
	case <-timer.C:
		return errTimeoutNowExpired
	}
}

// awaitLocalWrite blocks until this node has written the entries that a follower
// has acknowledged.
func (t Transport) awaitLocalWrite(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, cancel <-chan struct{}) error {
	if n := len(args.Entries); n > 0 && resp.Success {
		return t.hooks.Written(args.Entries[n-1].Index, cancel)
	}
	return nil
}

// AppendEntriesPipeline implements raft.Transport.
func (t Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, t.hooks.target(id, target))
	if err != nil {
		return nil, err
	}
	p := &durablePipeline{AppendPipeline: inner, transport: t, to: id, window: newWindow(), responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go p.run()
	return p, nil
}

// durablePipeline delays each response until this node has the corresponding
// entries on disk.
//
// It closes itself after the last response that Raft will consume. Raft runs two
// goroutines per pipeline, and neither notices immediately that the other has
// exited. The sender could thus block in AppendEntries on a response that is never
// consumed. The follower would then get nothing more from this leader, and Raft's
// shutdown would hang.
type durablePipeline struct {
	raft.AppendPipeline
	transport Transport
	to        raft.ServerID
	responses chan raft.AppendFuture
	window    *window
	closeOnce sync.Once
	closed    chan struct{}
}

// AppendEntries implements raft.AppendPipeline.
func (p *durablePipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := fillMessage(args, p.transport.leadership.log); err != nil {
		return nil, err
	}
	clampCommit(args)
	if err := p.transport.checkMaySend(args.Term); err != nil {
		return nil, err
	}
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	if err != nil && !errors.Is(err, raft.ErrPipelineShutdown) {
		p.transport.leadership.follower(args.Term, p.to).failed.Store(true)
	}
	if err != nil {
		return nil, err
	}
	return future, p.window.sent(p.closed)
}

func (p *durablePipeline) run() {
	t := p.transport
	for {
		var f raft.AppendFuture
		select {
		case f = <-p.AppendPipeline.Consumer():
		case <-p.closed:
			return
		}
		follower := t.leadership.follower(f.Request().Term, p.to)
		if f.Error() == nil {
			p.window.answered(len(f.Request().Entries), time.Since(f.Start()), follower.roundTrip.Get())
			t.hooks.observeResponse(p.to, f.Request(), f.Response())
		} else {
			follower.failed.Store(true)
		}
		if f.Error() == nil && t.awaitLocalWrite(f.Request(), f.Response(), p.closed) != nil {
			_ = p.Close() // drop the response: the node is stopping or the pipeline is closed
			return
		}
		last := isFinalResponse(f)
		select {
		case p.responses <- f:
		case <-p.closed:
			return
		}
		if last {
			_ = p.Close() // Raft reads no further responses
			return
		}
	}
}

// isFinalResponse reports whether Raft stops reading from the pipeline after f.
func isFinalResponse(f raft.AppendFuture) bool {
	return f.Error() != nil || !f.Response().Success || f.Response().Term > f.Request().Term
}

// Consumer implements raft.AppendPipeline.
func (p *durablePipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *durablePipeline) Close() error {
	p.closeOnce.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
