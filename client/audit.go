package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// AuditFilter selects the records that Audit returns. The zero value selects all.
type AuditFilter struct {
	// Target is a provider or a consumer, by name or UUID, or anything else that a change
	// names, also as kind:name.
	Target string
	// User is the ID of the user who made the change.
	User  string
	Since time.Time
}

// Audit iterates over the audit log of one node, newest first; WithEndpoint selects
// the node. It requires administrator rights. A node without an audit log returns
// not_found. Iteration stops after the first error.
func (c *Client) Audit(ctx context.Context, filter AuditFilter) iter.Seq2[AuditRecord, error] {
	return pages(func(after string) ([]wire.AuditRecord, string, error) {
		page, err := c.AuditPage(ctx, filter, 0, after)
		return page.Records, page.Next, err
	})
}

// AuditPage returns at most limit audit records (0 means the server's default). Set
// after to the previous page's Next, or leave it empty for the first page. A page can
// be empty and still have a Next, because a node scans only part of its log per
// request.
func (c *Client) AuditPage(ctx context.Context, filter AuditFilter, limit int, after string) (Audit, error) {
	var resp wire.Audit
	query := url.Values{}
	for name, value := range map[string]string{"target": filter.Target, "user": filter.User} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if !filter.Since.IsZero() {
		query.Set("since", filter.Since.UTC().Format(time.RFC3339Nano))
	}
	if err := page(query, limit, after); err != nil {
		return resp, err
	}
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("audit"), query: query}, &resp)
	return resp, err
}

// History iterates over the changes to a provider or consumer (by name or UUID), or to
// the consumers of a project (by ID), newest first. A non-zero since limits how far
// back it goes. Objects that were renamed or removed are also found by their former
// names. For an address, or a number written as "id:100", it yields the changes in
// which claims have gained or lost that id. Like Audit, it reads the audit log of one
// node. Iteration stops after the first error.
func (c *Client) History(ctx context.Context, of string, since time.Time) iter.Seq2[AuditRecord, error] {
	return pages(func(after string) ([]wire.AuditRecord, string, error) {
		page, err := c.HistoryPage(ctx, of, since, 0, after)
		return page.Records, page.Next, err
	})
}

// HistoryPage returns one page of History, in the same way as AuditPage. The page also
// reports how far back the node's records go.
func (c *Client) HistoryPage(ctx context.Context, of string, since time.Time, limit int, after string) (History, error) {
	var resp wire.History
	query := url.Values{"of": {of}}
	if !since.IsZero() {
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	if err := page(query, limit, after); err != nil {
		return resp, err
	}
	err := c.send(ctx, request{effect: repeatable, method: http.MethodGet, path: path("history"), query: query}, &resp)
	return resp, err
}
