package clustercmd

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// checkAudit warns if a ready node does not record changes, which is possible with the default audit. It requests
// the hours of an empty period, because a node must write its audit log before it sums hours.
func checkAudit(ctx context.Context, s *session.Session, m wire.Member, f *findings) {
	ctx = client.WithConsistency(client.WithEndpoint(ctx, m.API), wire.Stale)
	ctx, cancel := withCheckTimeout(ctx, s, doctorTimeout)
	defer cancel()
	_, err := s.UsageHours(ctx, client.HoursQuery{Since: time.Now(), Limit: 1})
	// Other errors say nothing about the audit log: the node may keep none, be busy, or not respond.
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status != 0 && e.Code == wire.CodeNotReady {
		f.Bad(verdictWarn, "audit", m.ID, "the node cannot write its audit log, so the history and the GPU-hours lack the latest changes",
			"see the node's log for the cause (with systemd: journalctl -u treenode), and correct it: the node resumes within a minute "+
				"(see docs/operating/audit.md, \"When it can't be written\")")
	}
}
