package simulation

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// The first byte of a request on a Raft stream.
const (
	rpcAppendEntries   = 0
	rpcRequestVote     = 1
	rpcInstallSnapshot = 2
)

var msgpack codec.MsgpackHandle

// Raft implements peer.Network.
func (p *probe) Raft() raft.StreamLayer { return tappedLayer{p.Network.Raft(), p} }

type tappedLayer struct {
	raft.StreamLayer
	probe *probe
}

func (l tappedLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(target, timeout)
	if err != nil {
		return nil, err
	}
	_, to := peer.SplitStreamTarget(target)
	return &tappedConn{Conn: conn, probe: l.probe, to: to, decoder: codec.NewDecoderBytes(nil, &msgpack)}, nil
}

// A tappedConn checks the messages on an outgoing Raft stream, and delays some snapshots. It relies on each
// response being read at once, and on no write holding parts of two requests.
type tappedConn struct {
	net.Conn
	probe   *probe
	to      string // the server's ID
	decoder *codec.Decoder

	partial  []byte                   // the start of a large request, which Raft writes in pieces
	vote     *raft.RequestVoteRequest // the request whose response is next
	snapshot bool                     // the rest of the stream is a snapshot
	delay    time.Duration            // if not 0, the snapshot arrives this long after its sender has given up
	held     []byte
}

func (c *tappedConn) Write(b []byte) (int, error) {
	if !c.snapshot {
		c.partial = append(c.partial, b...)
		err := c.checkRequest(c.partial)
		isIncomplete := c.partial[0] == rpcAppendEntries && errors.Is(err, io.EOF)
		if !isIncomplete {
			c.partial = nil
			c.probe.report("sends a message to "+c.to, err)
		}
	}
	if c.delay > 0 {
		c.held = append(c.held, b...)
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *tappedConn) checkRequest(b []byte) error {
	h := c.probe.h
	c.decoder.ResetBytes(b[1:])
	switch b[0] {
	case rpcAppendEntries:
		var m raft.AppendEntriesRequest
		if err := c.decoder.Decode(&m); err != nil {
			return err
		}
		return h.invariants.checkAppend(&m)
	case rpcRequestVote:
		c.vote = new(raft.RequestVoteRequest)
		return c.decoder.Decode(c.vote)
	case rpcInstallSnapshot:
		c.snapshot = true
		c.delay = h.snapshotDelay()
		var m raft.InstallSnapshotRequest
		if err := c.decoder.Decode(&m); err != nil {
			return err
		}
		return h.invariants.checkSnapshot(&m)
	}
	return nil
}

func (c *tappedConn) Read(b []byte) (int, error) {
	if c.delay > 0 {
		return 0, os.ErrDeadlineExceeded
	}
	n, err := c.Conn.Read(b)
	if c.vote != nil && n > 0 {
		c.probe.report("gets a vote", c.checkVote(b[:n]))
		c.vote = nil
	}
	return n, err
}

func (c *tappedConn) checkVote(b []byte) error {
	var failure string
	var response raft.RequestVoteResponse
	c.decoder.ResetBytes(b)
	if err := c.decoder.Decode(&failure); err != nil {
		return err
	}
	if err := c.decoder.Decode(&response); err != nil || !response.Granted {
		return err
	}
	return c.probe.h.invariants.checkVote(ballot{c.to, c.vote.Term}, string(c.vote.ID))
}

func (c *tappedConn) Close() error {
	held := c.held
	if c.delay == 0 {
		return c.Conn.Close()
	}
	c.held = nil // Raft closes a stream twice after an error
	if held != nil {
		time.AfterFunc(c.delay, func() {
			c.probe.h.logf("a snapshot from %s reaches %s %v late", c.probe.name, c.to, c.delay)
			_, _ = c.Conn.Write(held) // the stream may have been reset meanwhile
			_ = c.Conn.Close()
		})
	}
	return nil
}

// snapshotDelay decides whether the next snapshot is late, and by how much.
func (h *history) snapshotDelay() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.healing.Load() || h.snapshotRandom.IntN(2) == 0 {
		return 0
	}
	h.lateSnapshots++
	return between(h.snapshotRandom, 100*time.Millisecond, 4*time.Second)
}
