package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// HoursQuery selects what UsageHours sums. The zero value selects all GPU-hours by user.
type HoursQuery struct {
	// Since and Until delimit the period. They default to the start of the audit log and to now.
	Since, Until time.Time
	// By is any of ByUser, ByProject and ByModel.
	By            []string
	User, Project string
	// ResourceClass defaults to PGPU.
	ResourceClass string
	// Limit is the maximum number of sums; 0 means 1,000.
	Limit int
}

// UsageHours returns amount × time for a period, including claims that still run. It is summed from
// the audit log of one node, which WithEndpoint selects; a node without one returns not_found. Check
// the result's Since and Gaps for what it covers.
func (c *Client) UsageHours(ctx context.Context, q HoursQuery) (UsageHours, error) {
	var resp wire.UsageHours
	query := periodQuery(q.Since, q.Until)
	for name, value := range map[string]string{"by": strings.Join(q.By, ","), "user": q.User, "project": q.Project, "resource_class": q.ResourceClass} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if err := page(query, q.Limit, ""); err != nil {
		return resp, err
	}
	err := c.read(ctx, request{effect: repeatable, method: http.MethodGet, path: path("usage", "hours"), query: query}, &resp)
	return resp, err
}

// UsageReport returns how busy the GPUs were and how long jobs waited, by model and by week. A zero until means now,
// and a zero since means 90 days before the end. Like UsageHours, it reads the audit log of one node.
func (c *Client) UsageReport(ctx context.Context, since, until time.Time) (UsageReport, error) {
	var resp wire.UsageReport
	err := c.read(ctx, request{effect: repeatable, method: http.MethodGet, path: path("usage", "report"), query: periodQuery(since, until)}, &resp)
	return resp, err
}

func periodQuery(since, until time.Time) url.Values {
	query := url.Values{}
	for name, t := range map[string]time.Time{"since": since, "until": until} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return query
}
