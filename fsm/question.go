package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"

	"github.com/treenode/treenode/fsm/tree"
)

// A RequestFingerprint identifies a scheduling request: a claim for which the proposer chooses the providers. The
// log holds an ordinary claim, so the hash stored under the request ID is that of the choice and
// not of the request. The first choice is therefore accompanied by a marker: an empty command
// whose ID is derived from the request ID, the RequestFingerprint and the choice's hash. A stored result
// for the marker proves which RequestFingerprint the request ID was used for. The marker takes up an entry in the
// request table.
//
// A choice that loses a race with another change is rejected, and the rejection is stored like any
// result. Each further attempt uses an ID derived from the request ID, the RequestFingerprint and the attempt
// number. An attempt is proposed only after the previous one was rejected, so at most one is accepted,
// whichever node proposes it.
//
// A client ends the attempts by sending a claim without consumers under the next ID. Leaders of 659cc6ac and
// earlier go on after it, so during an upgrade a delayed attempt that has lost a race can still succeed.

// MarkerOpName is the name shown for a marker in lists of operations.
const MarkerOpName = "question"

// RequestFingerprint is the hash of a scheduling request.
type RequestFingerprint [32]byte

// derive returns a request ID with the same timestamp and version as id, so both expire together.
func (q RequestFingerprint) derive(id tree.UUID, purpose byte, data []byte) tree.UUID {
	b := append(append(append([]byte{purpose}, id[:]...), q[:]...), data...)
	sum := sha256.Sum256(b)
	derived := tree.UUID(sum[:16])
	copy(derived[:6], id[:6]) // timestamp
	derived[6] = id[6]&0xf0 | derived[6]&0x0f
	derived[8] = 0x80 | derived[8]&0x3f
	return derived
}

// Domain separators for derive.
const (
	deriveMarker = 1
	deriveRetry  = 2
)

func (q RequestFingerprint) markerID(id tree.UUID, choice fingerprint) tree.UUID {
	return q.derive(id, deriveMarker, choice[:])
}

// Marker returns the encoded marker that must be in the same entry as the first choice for a request ID.
// choice is the encoded command.
func (q RequestFingerprint) Marker(id tree.UUID, choice []byte) []byte {
	c := &codec{}
	c.command(&Command{RequestID: q.markerID(id, fingerprintOf(choice))})
	return c.buf
}

// IsMarker reports whether the command is a marker, the only kind of command without operations.
func (cmd *Command) IsMarker() bool { return len(cmd.Txn.Ops) == 0 }

// ForUser returns the view in which LookUpRequest, Executed and HasReceipt also find the requests of the given user. From
// tree.RulesExpiredClaims on, a request ID belongs to the user in its command's origin.
func (v *View) ForUser(user string) *View {
	if user == "" {
		return v
	}
	personal := *v
	personal.userMask = userMask(user)
	return &personal
}

// LookUpRequest looks up a scheduling request. It returns either its result, which may be a rejection of the
// ID, or the ID to use for the next attempt. If next equals id, the choice must be proposed together
// with its Marker. If a client has ended the attempts, the result is a rejection, and next is the ID that
// the client used for that.
func (v *View) LookUpRequest(id tree.UUID, q RequestFingerprint) (result *Result, next tree.UUID, err error) {
	reject := func(e *tree.Error) (*Result, tree.UUID, error) {
		return &Result{Index: v.Index, Revision: v.Tree.Revision(), Refused: e}, id, nil
	}
	stored, rejected := v.lookup(id)
	switch {
	case rejected != nil:
		return reject(rejected)
	case stored == nil:
		return nil, id, nil
	}
	marker, rejected := v.lookup(q.markerID(id, stored.fingerprint.xor(v.userMask)))
	if marker == nil && v.userMask != (fingerprint{}) { // it may have been stored without a user
		plain, e := v.lookup(q.markerID(id, stored.fingerprint))
		marker, rejected = plain, cmp.Or(rejected, e)
	}
	switch {
	case marker != nil:
	case rejected != nil:
		return reject(rejected)
	default:
		return reject(errIDReused(id))
	}
	next = id
	for attempt := uint64(1); ; attempt++ {
		r, err := stored.result()
		if err != nil || r.Refused == nil {
			return &r, id, err
		}
		if r.Refused.Code == tree.CodeInvalid && r.Refused.Field == "consumers" { // every choice has consumers
			result, _, err = reject(errIDReused(id))
			return result, next, err
		}
		next = q.derive(id, deriveRetry, binary.BigEndian.AppendUint64(nil, attempt))
		if stored, rejected = v.lookup(next); rejected != nil {
			return reject(rejected)
		}
		if stored == nil {
			return nil, next, nil
		}
	}
}

// Executed reports whether exactly this encoded command has a stored result under the request ID, so
// that proposing it again only replays the result.
func (v *View) Executed(id tree.UUID, encoded []byte) bool {
	stored, _ := v.lookup(id)
	if stored == nil {
		return false
	}
	fp := fingerprintOf(encoded)
	return stored.fingerprint == fp || stored.fingerprint == fp.xor(v.userMask)
}

// IsUnusedID reports whether no command has been executed under the request ID, and one still can be.
func (v *View) IsUnusedID(id tree.UUID) bool {
	stored, rejected := v.lookup(id)
	return stored == nil && rejected == nil
}

// lookup returns the stored result of an ID regardless of its fingerprint, or a rejection of the ID. It
// returns neither if the ID has definitely not been executed.
func (v *View) lookup(id tree.UUID) (*storedResult, *tree.Error) {
	for _, table := range [...]*requestTable{&v.requests, &v.clusterRequests} {
		if a, known := table.byID.Get(id); known {
			return a, nil
		}
	}
	_, _, rejected := v.find(id, fingerprint{})
	if rejected != nil && rejected.Code == tree.CodeRequestIDInFuture {
		return nil, nil // log time does not advance while the log is idle; see RejectFutureID
	}
	return nil, rejected
}

// RejectFutureID returns the rejection of a request ID that is too far ahead of now, or nil. LookUpRequest cannot
// check this, because a view knows only the time of its last entry.
func (v *View) RejectFutureID(id tree.UUID, now tree.Time) *tree.Error {
	later := *v
	later.logTime = max(v.logTime, now)
	if _, _, rejected := later.find(id, fingerprint{}); rejected != nil && rejected.Code == tree.CodeRequestIDInFuture {
		return rejected
	}
	return nil
}
