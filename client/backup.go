package client

import (
	"context"
	"io"
	"net/http"
	"time"
)

// Backup writes an archive of the whole state to w. The archive is a snapshot of one
// node at one index, and writes continue meanwhile; see WithConsistency and
// WithEndpoint. The client's timeout limits the search for an endpoint that responds.
// The transfer itself has no time limit as long as data keeps arriving.
//
// If Backup fails after the first byte, the output is incomplete. If it succeeds,
// everything that the node sent was written; reading the archive to its end verifies
// that it is complete. The returned error wraps any error from w.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	r := request{method: http.MethodGet, path: path("backup")}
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
