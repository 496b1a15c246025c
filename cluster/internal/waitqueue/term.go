package waitqueue

import (
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// A term is the time for which a queue lasts. It is immutable.
type term struct {
	// start and startedAt are its beginning, by this node's clock and in the cluster's time.
	start     time.Time
	startedAt tree.Time
	// first is set in the cluster's first term, in which there is no queue to rebuild.
	first bool
	// afterEmpty is set if the log says that nobody waited when the term began.
	afterEmpty bool
}

// rebuilding reports whether the queue is still waiting for the previous leader's clients to
// reconnect.
func (t term) rebuilding() bool { return t.isYoung() && !t.afterEmpty }

// isYoung reports whether any request may be a copy of one to which an earlier leader has responded.
func (t term) isYoung() bool { return !t.first && time.Since(t.start) < RebuildFor }

// trustsTickets reports whether clients of an earlier leader may still return.
func (t term) trustsTickets() bool { return !t.first && time.Since(t.start) < KeepPlaceFor }

// follows reports whether a ticket's rank is from an earlier leader.
func (t term) follows(ticket Ticket) bool { return ticket.Since < t.startedAt }
