package fsm

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// Only the part of a gap in which a timed claim was near its end is an outage, because an idle cluster has gaps too.
func TestGraceLastsAsLongAsTheOutage(t *testing.T) {
	const timed, leased, later = 101, 102, 103
	for name, c := range map[string]struct {
		lasts, gap tree.Time
		want       tree.Time // counted from the end of the gap
	}{
		"an election":                  {minute, maxIdleGap + minOutage - 1, 0},
		"the shortest outage":          {second, maxIdleGap + minOutage, minOutage},
		"an outage over the end":       {minute, 2 * minute, 2*minute - maxIdleGap},
		"an outage long before it":     {4 * minute, minute, 0},
		"a long outage":                {minute, 60 * minute, maxGrace},
		"idle time before an outage":   {60 * minute, 58 * minute, 3*minute - maxIdleGap},
		"idle time without any outage": {60 * minute, 55*minute + maxIdleGap + minOutage - 1, 0},
	} {
		j := newTestLog(t, nil)
		j.level(Level)
		j.mustApply(tree.CreateProvider{UUID: uuid(1), Name: "host"}, tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{inventory("VCPU")}},
			claimOf(timed, 1), tree.SetHold{Consumer: uuid(timed), For: int64(c.lasts)},
			claimOf(leased, 1), tree.SetHold{Consumer: uuid(leased), For: int64(second), Lease: 30},
			claimOf(later, 1), tree.SetHold{Consumer: uuid(later), For: int64(600 * minute)})
		j.at += c.gap
		j.entry(EncodeBatch(j.at, nil))
		grace := func(consumer int) tree.Time {
			hold, _ := j.m.View().Tree.HoldOf(uuid(consumer))
			return max(0, j.m.View().GraceUntil(hold)-j.at)
		}
		equal(t, "the grace periods after "+name, [3]tree.Time{grace(timed), grace(leased), grace(later)}, [3]tree.Time{c.want, 0, 0})
	}
}
