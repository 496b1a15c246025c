package diagnosis

import (
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// skewWarning and skewFailure are how far a member's clock may be from the median.
// The log's time follows the median, and a node beyond the second limit generates
// request IDs that the cluster rejects (see package cluster).
const skewWarning, skewFailure = time.Second, time.Minute

// checkClocks compares each member's clock with the median, so that the same clock
// is blamed whichever node was queried. Of two clocks that differ, it blames the
// one that is ahead.
func checkClocks(queriedID string, members []wire.Member, f *Findings) {
	var offsets []int64 // relative to the queried node's clock
	for _, m := range members {
		if m.ClockOffsetMillis != nil {
			offsets = append(offsets, *m.ClockOffsetMillis)
		} else if m.ID == queriedID {
			offsets = append(offsets, 0)
		}
	}
	slices.Sort(offsets)
	for _, m := range members {
		if m.ClockOffsetMillis == nil {
			continue
		}
		offset := time.Duration(*m.ClockOffsetMillis-offsets[(len(offsets)-1)/2]) * time.Millisecond
		found := offset.Abs().String() + " ahead of most clocks"
		if offset < 0 {
			found = offset.Abs().String() + " behind most clocks"
		}
		switch {
		case offset.Abs() > skewFailure:
			f.Bad(wire.FindingFail, "clock", m.ID, found, "set it: run chrony or systemd-timesyncd on all nodes")
		case offset.Abs() > skewWarning:
			f.Bad(wire.FindingWarn, "clock", m.ID, found, "run chrony or systemd-timesyncd on all nodes")
		default:
			f.OK("clock", m.ID, "%v from most clocks", offset.Abs())
		}
	}
}
