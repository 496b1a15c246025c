package witness

import (
	"cmp"
	"fmt"
)

// Report is what a server says of its own durable state.
type Report struct {
	// Server is the server's Raft ID.
	Server string `json:"server"`
	// Starts counts the starts on this directory, including the current one. Nonce
	// distinguishes this start from a start on a copy of the directory.
	Starts uint64 `json:"starts"`
	Nonce  string `json:"nonce"`
	// Peer is the server's peer address.
	Peer string `json:"peer"`
	// Term is the newest term the server has seen. LastTerm and LastIndex identify
	// the last entry on its disk.
	Term      uint64 `json:"term"`
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	// Trusted means that an operator has accepted the directory as it is,
	// regardless of other members' records.
	Trusted bool `json:"trusted,omitempty"`
}

// Forgotten is the error for a rollback: a server reported less than it had
// reported earlier.
type Forgotten struct {
	Known, Claimed Report
}

// Error implements error.
func (f *Forgotten) Error() string {
	if !f.Known.sameStart(f.Claimed) && f.Claimed.Starts <= f.Known.Starts {
		return fmt.Sprintf("server %s has been started %d times, but its directory records only %d starts", f.Known.Server, f.Known.Starts, f.Claimed.Starts-1)
	}
	return fmt.Sprintf("server %s had stored entry %d of term %d (current term %d), but its data directory now ends at entry %d of term %d (current term %d)", f.Known.Server,
		f.Known.LastIndex, f.Known.LastTerm, f.Known.Term, f.Claimed.LastIndex, f.Claimed.LastTerm, f.Claimed.Term)
}

// Compare checks a server's new report against its previous one, and returns nil
// unless it shows a rollback. A log may shrink only if a later term replaces its
// tail. That includes the current term, until the log has an entry of it: a crash
// may come between the truncation and the append.
func Compare(known, claimed Report) *Forgotten {
	mayBeTruncated := claimed.Term > known.LastTerm
	switch {
	case !known.sameStart(claimed) && claimed.Starts <= known.Starts,
		claimed.Term < known.Term,
		!mayBeTruncated && cmp.Or(cmp.Compare(claimed.LastTerm, known.LastTerm), cmp.Compare(claimed.LastIndex, known.LastIndex)) < 0:
		return &Forgotten{Known: known, Claimed: claimed}
	}
	return nil
}

// sameStart reports whether both reports come from the same start of the server.
func (c Report) sameStart(other Report) bool {
	return c.Starts == other.Starts && c.Nonce == other.Nonce
}
