package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// This file ends the holds with HoldOptions.Strict.

// checkToken ends the strict holds if the cluster rejects the client's token. A renewal does not show that,
// because a revoked token may still renew. After any other error, the check that follows the next renewal decides.
func (r *renewer) checkToken(ctx context.Context, c *Client, holds []*Held, timeout time.Duration) {
	if !slices.ContainsFunc(holds, func(h *Held) bool { return h.opts.Strict }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := c.WhoAmI(ctx); errors.Is(err, ErrUnauthenticated) {
		r.endStrict(holds, err)
	}
}

// endStrict ends those of the holds that are strict.
func (r *renewer) endStrict(holds []*Held, reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range holds {
		if h.opts.Strict {
			r.finish(h, reason)
		}
	}
}

func clusterReplacedError() error {
	return errorf(wire.CodeClusterMismatch, "", "the cluster that made the claim was restored or replaced")
}
