package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Backup writes an archive of the whole state to w. The archive is a snapshot of one
// node at one index, and writes continue meanwhile; see WithConsistency and
// WithEndpoint. The client's timeout limits the search for an endpoint that responds.
// The transfer itself has no time limit as long as data keeps arriving.
//
// A node that encrypts its data encrypts the archive with its active key, which is then
// needed to read or restore it. See also PlainBackup.
//
// If Backup fails after the first byte, the output is incomplete. If it succeeds,
// everything that the node sent was written; reading the archive to its end verifies
// that it is complete. The returned error wraps any error from w.
func (c *Client) Backup(ctx context.Context, w io.Writer) error { return c.backup(ctx, w, nil) }

// PlainBackup is like Backup, but the archive is not encrypted, even if the node's data is.
func (c *Client) PlainBackup(ctx context.Context, w io.Writer) error {
	return c.backup(ctx, w, url.Values{"plain": {"true"}})
}

func (c *Client) backup(ctx context.Context, w io.Writer, query url.Values) error {
	r := request{method: http.MethodGet, path: path("backup"), query: query}
	if err := c.setConsistency(ctx, &r); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopTimer := func() bool { return true }
	if c.timeout > 0 {
		stopTimer = time.AfterFunc(c.timeout, func() { cancel(errCallTimeout) }).Stop
		defer stopTimer()
	}
	r.stream = func(body io.Reader) error {
		stopTimer()
		_, err := io.Copy(w, body)
		return err
	}
	return c.sendUntil(ctx, r, nil)
}
