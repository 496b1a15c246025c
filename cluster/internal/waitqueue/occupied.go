package waitqueue

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
)

// A spell is a continuous period in which a device is unusable, even if the reason changes.
type spell struct{ first, last tree.Time }

// occupied returns the unclaimed amounts that no waiting claim may get. Their order is deterministic.
func (rs *refusals) occupied(s *tree.State, now tree.Time) []scheduler.Occupied {
	all := ofStoppingJobs(s, now)
	for _, id := range slices.SortedFunc(maps.Keys(rs.returning), compareUUIDs) {
		r := rs.returning[id]
		if hasHold(s, id) {
			continue
		}
		for _, a := range r.allocations {
			all = append(all, scheduler.Occupied{Amount: amountOf(a), Since: r.at, Project: r.project, User: r.user})
		}
	}
	addDevice := func(id tree.UUID, class string, since tree.Time, cordoned bool) {
		if known, ok := rs.spells[id]; ok {
			since = min(since, known.first)
		}
		rs.spells[id] = spell{since, now}
		all = append(all, scheduler.Occupied{Amount: scheduler.Amount{Provider: id, Class: class, Amount: math.MaxInt64}, Since: since, Cordoned: cordoned})
	}
	for _, id := range slices.SortedFunc(maps.Keys(rs.withheld), compareUUIDs) {
		by := rs.withheld[id].by
		for _, a := range by.allocations {
			if a.Provider.UUID == id {
				addDevice(id, a.Class, by.at, false)
			}
		}
	}
	for p := range s.Cordoned(0) {
		reason, byAgent := strings.CutPrefix(p.Cordon().Reason, tree.AgentReason)
		if _, inUse := gpu.ParseUnclaimed(reason); byAgent && inUse {
			addDevice(p.UUID(), gpu.Class, p.Cordon().Since, true)
		}
	}
	return all
}

// ofStoppingJobs returns the amounts that were released together with a job that may still run. Each is occupied for at
// most one lease. A job that never reports its end stops within half a lease if it is connected.
// Other holders do not count.
func ofStoppingJobs(s *tree.State, now tree.Time) (all []scheduler.Occupied) {
	for r := range s.Stopping() {
		var until tree.Time
		for _, j := range r.Jobs {
			lease := tree.Time(j.Lease) * 1e6
			if kind := jobid.KindOf(j.Consumer); kind.IsMarked() {
				until = max(until, r.At+lease)
			} else if kind == jobid.Unmarked {
				until = max(until, r.At+lease/2)
			}
		}
		if until <= now {
			continue
		}
		for _, a := range r.Allocations {
			all = append(all, scheduler.Occupied{Amount: amountOf(a), Since: r.At, Until: until})
		}
	}
	return all
}

func amountOf(a tree.AllocationOf) scheduler.Amount {
	return scheduler.Amount{Provider: a.Provider.UUID, Class: a.Class, Amount: a.Amount}
}

func compareUUIDs(a, b tree.UUID) int { return bytes.Compare(a[:], b[:]) }
