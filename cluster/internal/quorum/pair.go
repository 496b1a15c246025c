package quorum

import (
	"context"
	"encoding/binary"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/signal"
)

// termBytes is the length of the term in a peer.VerbReadIndex request. The sender's Raft ID follows it.
const termBytes = 8

// Identify makes this server send its Raft ID and term with its reads, once seated is closed.
// speaksFor checks the IDs that others send; see roster.CheckCallerIs. Call it before the first read.
func (q *Quorum) Identify(raftID string, seated <-chan struct{}, speaksFor func(ctx context.Context, nodeID string) *peer.Error) {
	q.raftID = raftID
	q.seated = seated
	q.speaksFor = speaksFor
}

// readRequest returns the body of a peer.VerbReadIndex request. Its round must be closed to further
// reads.
func (q *Quorum) readRequest() []byte {
	if !signal.Closed(q.seated) { // the term may be one from before a rollback
		return nil
	}
	return append(EncodeIndex(q.CurrentTerm()), q.raftID...)
}

// HandleReadIndex handles peer.VerbReadIndex. It responds at once if the request proves that a majority
// follows this leader, and otherwise like ConfirmedIndex.
func (q *Quorum) HandleReadIndex(ctx context.Context, body []byte) ([]byte, error) {
	if index, ok := q.confirmWithSender(ctx, body); ok {
		return EncodeIndex(index), nil
	}
	return q.ConfirmedIndex(ctx)
}

// confirmWithSender returns the commit index if this leader and the request's sender are a majority
// that knows no later term. The package's comment has the proof.
func (q *Quorum) confirmWithSender(ctx context.Context, body []byte) (index uint64, ok bool) {
	l := q.Leads()
	if l == nil || q.speaksFor == nil || len(body) <= termBytes {
		return 0, false
	}
	term, sender := binary.BigEndian.Uint64(body), string(body[termBytes:])
	if term > l.Number || q.speaksFor(ctx, peer.NodeOf(sender)) != nil {
		return 0, false
	}
	index = q.CommitIndex()
	servers, err := q.Servers()
	if err != nil {
		return 0, false
	}
	agreed, voters := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if q.IsSelf(s) || string(s.ID) == sender {
			agreed++
		}
	}
	stillLeads := q.State() == raft.Leader && q.CurrentTerm() == l.Number && q.Leads() == l
	return index, agreed == 2 && agreed > voters/2 && stillLeads
}
