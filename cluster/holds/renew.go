package holds

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/retry"
	"github.com/treenode/treenode/fsm/tree"
)

// Renewed is the result of a renewal.
type Renewed struct {
	// Gone lists the consumers that no longer have a leased claim. All other leases were renewed in
	// full.
	Gone []tree.UUID
	// Index is the log index of the state that the result reflects.
	Index uint64
}

// Renew renews the consumers' leases at the leader, retrying until ctx ends. The error is an
// *errs.Error, with code errs.NotReady if the leader's version does not support holds.
func (k *Keeper) Renew(ctx context.Context, consumers []tree.UUID) (Renewed, error) {
	return k.submitWithRetry(ctx, keepalives{consumers: consumers})
}

// Beat sends a host's heartbeat to the leader. It returns the same errors as Renew.
func (k *Keeper) Beat(ctx context.Context, b Beat) error {
	_, err := k.submitWithRetry(ctx, keepalives{beats: []Beat{b}})
	return err
}

func (k *Keeper) submitWithRetry(ctx context.Context, s keepalives) (Renewed, error) {
	ctx, cancel := retry.WithDeadline(ctx, k.Timeout)
	defer cancel()
	for {
		changed := k.LeaderChanged()
		renewed, err := k.queue.submit(ctx, s)
		if err == nil {
			return renewed, nil
		}
		if stopped := k.Usable(); stopped != nil {
			return Renewed{}, stopped
		}
		if code := errs.CodeIn(err); code == errs.NotReady || code == errs.Busy {
			return Renewed{}, err
		}
		retry.Pause(ctx, changed)
		if ctx.Err() != nil {
			return Renewed{}, errs.New(errs.NoLeader, err, "no leader accepted the renewal in time")
		}
	}
}

// sendToLeader delivers one batch to the leader, which may be this node.
func (k *Keeper) sendToLeader(ctx context.Context, s keepalives) (Renewed, error) {
	leader, self, ok := k.Leader()
	switch {
	case !ok:
		return Renewed{}, errs.New(errs.NoLeader, nil, "no leader is known")
	case self:
		return k.renewAsLeader(ctx, s)
	}
	ctx, cancel := k.UntilReplaced(ctx, leader)
	defer cancel()
	resp, err := k.Call(ctx, leader, peer.VerbRenew, s.encode())
	var peerErr *peer.Error
	if errors.As(err, &peerErr) && peerErr.Code == peer.CodeBadRequest {
		return Renewed{}, errs.New(errs.NotReady, err, "the leader runs an older version that does not support expiring claims: upgrade it first")
	}
	if err != nil {
		return Renewed{}, errs.New(errs.NoLeader, err, "cannot renew the claim because the request to the leader failed")
	}
	if len(resp) < 8 {
		return Renewed{}, errs.New(errs.Internal, nil, "the leader's response is truncated: it has only %d bytes", len(resp))
	}
	gone, err := readIDs(resp[8:])
	return Renewed{gone, binary.BigEndian.Uint64(resp)}, err
}

// Answer handles a peer.VerbRenew call from another node.
func (k *Keeper) Answer(ctx context.Context, body []byte) ([]byte, error) {
	s, err := decodeKeepalives(body)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	renewed, err := k.renewAsLeader(ctx, s)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: err.Error()}
	}
	return appendIDs(binary.BigEndian.AppendUint64(nil, renewed.Index), renewed.Gone), nil
}

// renewAsLeader applies a batch on the leader. It confirms leadership after the batch has arrived, so
// any later leader starts its leases after these renewals were sent.
func (k *Keeper) renewAsLeader(ctx context.Context, s keepalives) (Renewed, error) {
	if err := k.Confirm(ctx); err != nil {
		return Renewed{}, errs.New(errs.NoLeader, err, "this node could not confirm its leadership")
	}
	if !k.lock(ctx) {
		return Renewed{}, errs.New(errs.NoLeader, ctx.Err(), "the leader is still releasing expired claims")
	}
	defer k.unlock()
	if k.term == nil || k.term.ctx.Err() != nil {
		return Renewed{}, errs.New(errs.NoLeader, nil, "this node is not the leader, or has not confirmed its leadership yet")
	}
	k.term.recordHeartbeats(s.beats)
	view := k.View()
	return Renewed{k.term.renew(view, s.consumers), view.Index}, nil
}

// encode returns the wire format: the number of consumers, their UUIDs, and then each host's provider
// UUID and heartbeat interval in seconds.
func (s keepalives) encode() []byte {
	b := appendIDs(binary.BigEndian.AppendUint32(nil, uint32(len(s.consumers))), s.consumers) //nolint:gosec // bounded by maxBatchSize
	for _, beat := range s.beats {
		b = binary.BigEndian.AppendUint32(append(b, beat.Provider[:]...), beat.Every)
	}
	return b
}

func decodeKeepalives(b []byte) (s keepalives, err error) {
	const idSize, beatSize = len(tree.UUID{}), len(tree.UUID{}) + 4
	if len(b) < 4 {
		return s, errs.New(errs.Invalid, nil, "the renewal request is truncated")
	}
	consumers := int(binary.BigEndian.Uint32(b))
	if b = b[4:]; len(b)/idSize < consumers || (len(b)-consumers*idSize)%beatSize != 0 {
		return s, errs.New(errs.Invalid, nil, "invalid renewal request: %d bytes for %d consumers", len(b), consumers)
	}
	s.consumers, err = readIDs(b[:consumers*idSize])
	for b = b[consumers*idSize:]; len(b) > 0; b = b[beatSize:] {
		s.beats = append(s.beats, Beat{tree.UUID(b[:idSize]), binary.BigEndian.Uint32(b[idSize:])})
	}
	return s, err
}

func appendIDs(b []byte, ids []tree.UUID) []byte {
	b = slices.Grow(b, len(ids)*len(tree.UUID{}))
	for i := range ids {
		b = append(b, ids[i][:]...)
	}
	return b
}

func readIDs(b []byte) ([]tree.UUID, error) {
	const size = len(tree.UUID{})
	if len(b)%size != 0 {
		return nil, errs.New(errs.Invalid, nil, "invalid UUID list of %d bytes", len(b))
	}
	ids := make([]tree.UUID, 0, len(b)/size)
	for ; len(b) > 0; b = b[size:] {
		ids = append(ids, tree.UUID(b[:size]))
	}
	return ids, nil
}
