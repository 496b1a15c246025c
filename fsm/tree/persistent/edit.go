package persistent

import "sync/atomic"

// Edit identifies the nodes that belong to one writer, which may modify them in
// place until it publishes its Map or Ledger. Each writer has its own Edit, and
// must not use it after publishing.
type Edit struct {
	version uint64 // tags the deltas that the edit writes; 0 if it writes none
}

// Lineage is a position in a linear history of versions. It may be copied, but only
// the first copy to call Next continues the history.
type Lineage struct {
	newest  *atomic.Uint64
	version uint64
}

// NewLineage starts a history.
func NewLineage() Lineage { return Lineage{newest: &atomic.Uint64{}} }

// Next returns the Edit for the next version, which writes deltas to Ledgers. Its
// writes must not be discarded, or later versions would read the deltas of an
// abandoned one. If another copy of l has already advanced, Next returns an Edit
// that writes no deltas.
func (l *Lineage) Next() *Edit {
	if !l.newest.CompareAndSwap(l.version, l.version+1) {
		return &Edit{}
	}
	l.version++
	return &Edit{l.version}
}
