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
	median := medianClock(queriedID, members)
	for _, m := range members {
		if m.ClockOffsetMillis == nil {
			continue
		}
		offset := time.Duration(*m.ClockOffsetMillis-median) * time.Millisecond
		found := offset.Abs().String() + " ahead of the other nodes' clocks"
		if offset < 0 {
			found = offset.Abs().String() + " behind the other nodes' clocks"
		}
		switch {
		case offset.Abs() > skewFailure:
			f.Bad(wire.FindingFail, "clock", m.ID, found, "correct the clock: run chrony or systemd-timesyncd on all nodes")
		case offset.Abs() > skewWarning:
			f.Bad(wire.FindingWarn, "clock", m.ID, found, "run chrony or systemd-timesyncd on all nodes")
		default:
			f.OK("clock", m.ID, "%v from most clocks", offset.Abs())
		}
	}
}

// medianClock returns how far the median clock is ahead of the queried node's, in
// milliseconds.
func medianClock(queriedID string, members []wire.Member) int64 {
	var offsets []int64
	for _, m := range members {
		if m.ClockOffsetMillis != nil {
			offsets = append(offsets, *m.ClockOffsetMillis)
		} else if m.ID == queriedID {
			offsets = append(offsets, 0)
		}
	}
	if len(offsets) == 0 {
		return 0
	}
	slices.Sort(offsets)
	return offsets[(len(offsets)-1)/2]
}

// timeWarning is how far the cluster time may be from the median clock. The cluster
// removes a smaller difference within a minute.
const timeWarning = 5 * time.Second

// checkClusterTime compares the cluster time with the median clock. Clocks that agree
// with each other, as a single server's always does, may still be far from it. It adds
// no finding if all is well, so a healthy cluster has the findings that scripts know.
func checkClusterTime(c wire.Cluster, f *Findings) {
	if c.TimeOffsetMillis == nil {
		return
	}
	const effect = ": claims still last as long as requested, but their timestamps differ from the nodes' clocks"
	offset := time.Duration(*c.TimeOffsetMillis-medianClock(c.NodeID, c.Members)) * time.Millisecond
	switch amount := offset.Abs().Round(time.Second).String(); {
	case offset > timeWarning:
		f.Bad(wire.FindingWarn, "time", "", "cluster time is "+amount+" ahead of the clocks"+effect,
			"if the clocks are wrong, set them; otherwise see docs/operating/clocks.md")
	case offset < -timeWarning:
		f.Bad(wire.FindingWarn, "time", "", "cluster time is "+amount+" behind the clocks"+effect,
			"if the clocks are wrong, set them; otherwise cluster time follows them within five minutes, once all nodes support format level 9")
	}
}
