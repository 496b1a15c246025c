package replica

import (
	"time"

	"github.com/hashicorp/raft"
)

// LastContact returns when a follower last responded in the current term, and whether
// it has.
func (r *Replica) LastContact(id raft.ServerID) (at time.Time, heard bool) {
	known, heard := r.followers.Of(r.CurrentTerm(), id)
	return known.Contact, heard
}

// SendFailed reports whether the last attempt of term to send entries to a follower failed.
func (r *Replica) SendFailed(term uint64, id raft.ServerID) bool {
	return r.transport.SendFailed(term, id)
}
