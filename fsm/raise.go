package fsm

import (
	"fmt"
	"math"

	"github.com/treenode/treenode/fsm/tree"
)

// Raise holds the offsets added to a view's counters when a new cluster starts from it. Clients
// remember indexes and generations, so after a rollback to an earlier state the same number must not be
// reused.
type Raise struct {
	// Index is added to the log index and to the revision.
	Index uint64
	// Generations is added to the generation of every provider and consumer.
	Generations uint64
}

// Raised returns a copy of the view with the offsets added. Stored results keep the numbers that their
// callers received. The error names the number that would overflow.
func (v *View) Raised(r Raise) (*View, error) {
	var tooLarge error
	add := func(what string, n, by uint64) uint64 {
		if n > math.MaxInt64 || by > math.MaxInt64-n {
			if tooLarge == nil {
				tooLarge = fmt.Errorf("%s is %d; raising it by %d would overflow", what, n, by)
			}
			return n
		}
		return n + by
	}
	next := &View{
		Index:    add("the index", v.Index, r.Index),
		requests: v.requests, clusterRequests: v.clusterRequests, logTime: v.logTime, ticketKey: v.ticketKey,
	}
	var err error
	next.Tree, err = v.Tree.Renumbered(add("the revision", v.Tree.Revision(), r.Index), func(what string, g tree.Generation) uint64 {
		return add("the generation of "+what+" "+g.UUID.String(), g.Generation, r.Generations)
	})
	if tooLarge != nil {
		return nil, tooLarge
	}
	return next, err
}

// LogTime is the time of the newest entry, in microseconds since 1970.
func (v *View) LogTime() tree.Time { return v.logTime }
