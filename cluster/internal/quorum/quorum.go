package quorum

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/peer"
)

// roundTimeout limits one round of queries.
const roundTimeout = 2 * time.Second

// maxFollowerReads limits the peer.VerbReadIndex calls of all followers together, so that
// they leave the leader slots for renewals, of which each of up to 32 followers has one in flight.
const maxFollowerReads = 32

// Replica is this node's Raft replica. Package replica implements it.
type Replica interface {
	Leads() *replica.Term
	Leader() (addr string, self, ok bool)
	LeaderChanged() <-chan struct{}
	State() raft.RaftState
	CurrentTerm() uint64
	CommitIndex() uint64
	Servers() ([]raft.Server, error)
	IsSelf(s raft.Server) bool
	Usable() error
}

// Others calls the other nodes. Package roster implements it.
type Others interface {
	Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error)
	UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc)
}

// Quorum checks that a majority still follows the leader.
type Quorum struct {
	Replica
	Others
	rounds rounds
	terms  termPoller

	// Set by Identify.
	raftID    string
	seated    <-chan struct{}
	speaksFor func(ctx context.Context, nodeID string) *peer.Error
}

// New returns the Quorum for a node.
func New(r Replica, o Others) *Quorum {
	q := &Quorum{Replica: r, Others: o}
	q.rounds.query = q.fetchReadIndex
	q.rounds.limit = q.readShare
	q.terms.query = q.fetchTerm
	return q
}

// readShare returns this node's share of maxFollowerReads.
func (q *Quorum) readShare() int {
	if q.Leads() != nil {
		return maxFollowerReads // its own rounds take no slots
	}
	servers, err := q.Servers()
	if err != nil || len(servers) < 2 {
		return 1
	}
	return max(1, maxFollowerReads/(len(servers)-1))
}

// Index returns an index that covers every write acknowledged before the call. It
// works on the leader and on followers. The error is an *errs.Error.
func (q *Quorum) Index(ctx context.Context) (uint64, error) {
	for {
		changed := q.LeaderChanged()
		index, err := q.rounds.join(ctx)
		if err == nil {
			return index, nil
		}
		if stopErr := q.Usable(); stopErr != nil {
			return 0, stopErr
		}
		retry.Pause(ctx, changed)
		if ctx.Err() != nil {
			return 0, errs.New(errs.NoLeader, err, "no leader confirmed the read in time")
		}
	}
}

// fetchReadIndex runs one round: locally if this node is the leader, otherwise by
// calling the leader.
func (q *Quorum) fetchReadIndex(ctx context.Context) (uint64, error) {
	leader, self, ok := q.Leader()
	switch {
	case !ok:
		return 0, replica.ErrNotLeader
	case self:
		return q.confirmIndex(ctx)
	}
	ctx, cancel := q.UntilReplaced(ctx, leader)
	defer cancel()
	resp, err := q.Call(ctx, leader, peer.VerbReadIndex, q.readRequest())
	if err != nil {
		return 0, err
	}
	return decodeIndex(resp)
}

// confirmIndex returns the commit index once a majority of voters, queried after
// this call started, has reported a term no later than ours.
//
// A later leader needs a majority in its own term, and the two majorities overlap.
// The shared voter either reports the later term, or entered it after responding.
// In that case the new leader was elected after this call started.
func (q *Quorum) confirmIndex(ctx context.Context) (uint64, error) {
	l := q.Leads()
	if l == nil {
		return 0, replica.ErrNotLeader
	}
	index := q.CommitIndex()
	servers, err := q.Servers()
	if err != nil {
		return 0, err
	}
	agreed, voters := q.countFollowers(ctx, l, servers, "")
	if agreed <= voters/2 || q.Leads() != l {
		return 0, errors.Join(replica.ErrNotLeader, ctx.Err())
	}
	return index, nil
}

// Confirm returns nil once a majority of voters, queried after this call started,
// has confirmed that this node is the leader.
func (q *Quorum) Confirm(ctx context.Context) error {
	_, err := q.confirmIndex(ctx)
	return err
}

// ConfirmedIndex returns the response to peer.VerbReadIndex after a round of queries.
func (q *Quorum) ConfirmedIndex(ctx context.Context) ([]byte, error) {
	if _, self, _ := q.Leader(); !self {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "this node is not the leader"}
	}
	index, err := q.rounds.join(ctx)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: err.Error()}
	}
	return EncodeIndex(index), nil
}

// ConfirmWithout returns nil if a majority of voters follows this leader even when the
// excluded server's vote is not counted.
func (q *Quorum) ConfirmWithout(ctx context.Context, l *replica.Term, servers []raft.Server, excluded string) error {
	ctx, cancel := context.WithTimeout(ctx, peer.HelloTimeout)
	defer cancel()
	agreed, voters := q.countFollowers(ctx, l, servers, excluded)
	if agreed <= voters/2 || q.Leads() != l {
		return errs.New(errs.NotReady, nil, "only %d of %d voters are available without %s; that is not a majority, so that node's data may still be needed", agreed, voters, excluded)
	}
	return nil
}

// EncodeIndex encodes an index or a term for the peer protocol.
func EncodeIndex(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func decodeIndex(b []byte) (uint64, error) {
	if len(b) != 8 {
		return 0, &peer.Error{Code: peer.CodeBadRequest, Message: "the log index in the peer's message is not 8 bytes long"}
	}
	return binary.BigEndian.Uint64(b), nil
}
