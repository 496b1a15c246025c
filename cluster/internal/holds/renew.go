package holds

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/peer"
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

// Lease names a lease to renew. If Holder is not 0, the claim must have that holder; see tree.State.HolderOf.
type Lease struct {
	Consumer tree.UUID
	Holder   uint64
}

// hasOtherHolder reports whether the lease names a holder that its claim does not have.
func (l Lease) hasOtherHolder(s *tree.State) bool {
	return l.Holder != 0 && l.Holder != s.HolderOf(l.Consumer)
}

// batchResult is the leader's response to keepalives.
type batchResult struct {
	gone  []Lease
	index uint64
}

// Renew renews leases at the leader, retrying until ctx ends. A claim of another holder counts as gone.
// The error is an *errs.Error.
func (k *Keeper) Renew(ctx context.Context, leases []Lease) (Renewed, error) {
	return k.submitWithRetry(ctx, keepalives{leases: leases})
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
		if errs.CodeIn(err) == errs.Busy {
			return Renewed{}, err
		}
		retry.Pause(ctx, changed)
		if ctx.Err() != nil {
			return Renewed{}, errs.New(errs.NoLeader, err, "no leader accepted the renewal in time")
		}
	}
}

// sendToLeader delivers one batch to the leader, which may be this node.
func (k *Keeper) sendToLeader(ctx context.Context, s keepalives) (batchResult, error) {
	leader, self, ok := k.Leader()
	switch {
	case !ok:
		return batchResult{}, errs.New(errs.NoLeader, nil, "no leader is known")
	case self:
		return k.renewAsLeader(ctx, s)
	}
	ctx, cancel := k.UntilReplaced(ctx, leader)
	defer cancel()
	resp, err := k.Call(ctx, leader, peer.VerbRenew, s.encode())
	if err != nil {
		return batchResult{}, errs.New(errs.NoLeader, err, "cannot renew the claim because the request to the leader failed")
	}
	if len(resp) < 8 {
		return batchResult{}, errs.New(errs.Internal, nil, "the leader's response is truncated: it has only %d bytes", len(resp))
	}
	gone, err := readLeases(resp[8:], s.leaseSize())
	return batchResult{gone, binary.BigEndian.Uint64(resp)}, err
}

// HandleRenew handles a peer.VerbRenew call from another node.
func (k *Keeper) HandleRenew(ctx context.Context, body []byte) ([]byte, error) {
	s, err := decodeKeepalives(body)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	renewed, err := k.renewAsLeader(ctx, s)
	if err != nil {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: err.Error()}
	}
	return appendLeases(binary.BigEndian.AppendUint64(nil, renewed.index), renewed.gone, s.leaseSize()), nil
}

// renewAsLeader applies a batch on the leader. It confirms leadership after the batch has arrived, so
// any later leader starts its leases after these renewals were sent.
func (k *Keeper) renewAsLeader(ctx context.Context, s keepalives) (batchResult, error) {
	if err := k.Confirm(ctx); err != nil {
		return batchResult{}, errs.New(errs.NoLeader, err, "this node could not confirm its leadership")
	}
	if !k.lock(ctx) {
		return batchResult{}, errs.New(errs.NoLeader, ctx.Err(), "the leader is still releasing expired claims")
	}
	defer k.unlock()
	if k.term == nil || k.term.ctx.Err() != nil {
		return batchResult{}, errs.New(errs.NoLeader, nil, "this node is not the leader, or has not confirmed its leadership yet")
	}
	k.term.recordHeartbeats(s.beats)
	view := k.View()
	gone := k.term.renew(view, s.leases)
	k.recordReturns(view, s.leases) // before the response, so that a release after it counts the outage
	return batchResult{gone, view.Index}, nil
}

const (
	idSize     = len(tree.UUID{})
	holderSize = 8
	beatSize   = idSize + 4
	// withHolders is set in the number of leases if each is followed by its holder, also in the response.
	withHolders = 1 << 31
)

// leaseSize returns the encoded size of a lease. Holders are sent only if the batch has any.
func (s keepalives) leaseSize() int {
	if slices.ContainsFunc(s.leases, func(l Lease) bool { return l.Holder != 0 }) {
		return idSize + holderSize
	}
	return idSize
}

// encode returns the wire format: the number of leases, the leases, and then each host's provider
// UUID and heartbeat interval in seconds.
func (s keepalives) encode() []byte {
	count, size := uint32(len(s.leases)), s.leaseSize() //nolint:gosec // bounded by maxBatchSize
	if size > idSize {
		count |= withHolders
	}
	b := appendLeases(binary.BigEndian.AppendUint32(nil, count), s.leases, size)
	for _, beat := range s.beats {
		b = binary.BigEndian.AppendUint32(append(b, beat.Provider[:]...), beat.Every)
	}
	return b
}

func decodeKeepalives(b []byte) (s keepalives, err error) {
	if len(b) < 4 {
		return s, errs.New(errs.Invalid, nil, "the renewal request is truncated")
	}
	header, size := binary.BigEndian.Uint32(b), idSize
	if header&withHolders != 0 {
		size += holderSize
	}
	count := int(header &^ withHolders)
	if b = b[4:]; len(b)/size < count || (len(b)-count*size)%beatSize != 0 {
		return s, errs.New(errs.Invalid, nil, "invalid renewal request: %d bytes for %d consumers", len(b), count)
	}
	s.leases, err = readLeases(b[:count*size], size)
	for b = b[count*size:]; len(b) > 0; b = b[beatSize:] {
		s.beats = append(s.beats, Beat{tree.UUID(b[:idSize]), binary.BigEndian.Uint32(b[idSize:])})
	}
	return s, err
}

func appendLeases(b []byte, leases []Lease, size int) []byte {
	b = slices.Grow(b, len(leases)*size)
	for i := range leases {
		b = append(b, leases[i].Consumer[:]...)
		if size > idSize {
			b = binary.BigEndian.AppendUint64(b, leases[i].Holder)
		}
	}
	return b
}

func readLeases(b []byte, size int) ([]Lease, error) {
	if len(b)%size != 0 {
		return nil, errs.New(errs.Invalid, nil, "invalid list of leases of %d bytes", len(b))
	}
	leases := make([]Lease, 0, len(b)/size)
	for ; len(b) > 0; b = b[size:] {
		l := Lease{Consumer: tree.UUID(b[:idSize])}
		if size > idSize {
			l.Holder = binary.BigEndian.Uint64(b[idSize:])
		}
		leases = append(leases, l)
	}
	return leases, nil
}
