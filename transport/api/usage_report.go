package api

import (
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/internal/joblist"
	"github.com/treenode/treenode/transport/internal/usagereport"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// The default and the longest period of a report.
const (
	defaultReportDays = 90
	maxReportYears    = 10
)

func usageReportRoute() route {
	return readRoute("/v1/usage/report", wire.UsageReport{}, (*call).usageReport, "since", "until").withAction(policy.ReadHours)
}

// usageReport reports how busy the GPUs were. It names no person and no job, so it needs no right to their records.
func (c *call) usageReport() (response, error) {
	q, err := c.hoursQuery(nil)
	if err != nil {
		return response{}, err
	}
	end := timeOf(c.s.node.Now())
	if !q.Until.IsZero() && q.Until.Before(end) {
		end = q.Until
	}
	if q.Since.IsZero() {
		q.Since = end.Add(-defaultReportDays * 24 * time.Hour)
	}
	if q.Since.Before(end.AddDate(-maxReportYears, 0, 0)) {
		return response{}, reject(wire.CodeInvalid, "since", "a report can cover at most %d years", maxReportYears)
	}
	// A waiting job of "treenode run" is only in the leader's queue. A local read does not depend on the leader.
	var live cluster.LiveResponse
	level, _, err := c.consistency()
	if err == nil && level == cluster.Linearizable {
		live, err = c.live(c.r.Context(), cluster.LiveRequest{QueueLimit: wire.MaxQueueLimit})
	}
	if err != nil {
		return response{}, err
	}
	var builder *usagereport.Builder
	var queued []*tree.Job
	result, err := c.sumHours(q, func(q *audit.HoursQuery) {
		builder = usagereport.NewBuilder(q.State)
		queued = joblist.QueuedWithoutRecord(q.State, live.Queue)
		for i := range live.Queue {
			builder.SetBelow(live.Queue[i].ID, live.Queue[i].Below)
		}
		q.Visit = builder.Add
	})
	if err != nil {
		return response{}, err
	}
	covered := showHours(result, q.Since, 0)
	resp := builder.Finish(covered.Since, covered.Until, queued...)
	resp.Node = c.s.node.Status().NodeID
	resp.Shortened = covered.Shortened
	resp.Gaps = covered.Gaps
	return response{body: resp}, nil
}
