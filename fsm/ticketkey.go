package fsm

import "github.com/treenode/treenode/fsm/tree"

// TicketKey is the secret with which leaders sign places in the queue of waiting claims, so that a later
// leader can tell them from invented ones. It comes with the first KindLevel entry of LevelLab. No
// command's result depends on it, so it is in snapshots but not in digests.
type TicketKey struct {
	// Secret is zero if the cluster has no key.
	Secret [16]byte
	// UnsignedUntil is when a cluster that was already in use got the key, and otherwise zero.
	UnsignedUntil tree.Time
}

// TicketKey returns the cluster's key.
func (v *View) TicketKey() TicketKey { return v.ticketKey }

// EncodeLevel returns a KindLevel entry. level must be at least LevelGenerations. From LevelLab on, the
// entry also has the secret of the TicketKey, which must be random, unless that is zero.
func EncodeLevel(at tree.Time, level int, secret [16]byte) []byte {
	c := &codec{}
	c.entry(&Entry{Kind: KindLevel, At: at, Level: uint64(level), secret: secret}) //nolint:gosec // a small number
	return c.buf
}

// levelSecret encodes or decodes the optional last field of a KindLevel entry.
func (c *codec) levelSecret(e *Entry) {
	hasMoreInput := c.decoding && len(c.buf) > 0
	hasSecret := e.secret != [16]byte{}
	if e.Level >= LevelLab && (hasMoreInput || hasSecret) {
		c.fixed(e.secret[:])
	}
}

// setTicketKey takes the secret of a KindLevel entry, unless the view has one.
func (v *View) setTicketKey(secret [16]byte) {
	if v.ticketKey.Secret != [16]byte{} || secret == [16]byte{} {
		return
	}
	v.ticketKey.Secret = secret
	if v.Tree.Revision() > 0 {
		v.ticketKey.UnsignedUntil = v.logTime
	}
}
