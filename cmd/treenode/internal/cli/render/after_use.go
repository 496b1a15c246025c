package render

import (
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// AfterUseList returns a phrase for each count that is not zero, such as "2 dirty". firstRestEnds may be nil.
func AfterUseList(counts wire.AfterUseCounts, firstRestEnds *time.Time) (all []string) {
	resting := "resting"
	if firstRestEnds != nil {
		resting += " until " + Clock(*firstRestEnds, time.Now())
		if counts.Resting > 1 {
			resting += " or later"
		}
	}
	for _, part := range []struct {
		count int64
		state string
	}{{counts.Dirty, "dirty"}, {counts.Cleaning, "being cleaned"}, {counts.Failed, "dirty after a failed cleaning"}, {counts.Resting, resting}} {
		if part.count > 0 {
			all = append(all, Number(part.count)+" "+part.state)
		}
	}
	return all
}
