package claimcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/wire"
)

// auditSample is how many audit records a warning is based on.
const auditSample = 100

// warning returns a warning if the owner appears in no claim and not in the responding node's audit
// log. Existing limits are ignored, or a misspelt name would cause a warning only once.
func (o *limitOwner) warning(ctx context.Context, s *remote.Session) string {
	if o.user == wire.EveryUser {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, remote.AdviceTimeout)
	defer cancel()
	claims, err := s.ConsumersOfPage(ctx, client.ConsumerFilter{Project: o.project, User: o.user}, 1, "")
	if err != nil || len(claims.Consumers) > 0 {
		return ""
	}
	var records []wire.AuditRecord
	if o.user != "" {
		var page wire.Audit
		page, err = s.AuditPage(ctx, client.AuditFilter{User: o.user}, auditSample, "")
		records = page.Records
	} else {
		var page wire.History
		page, err = s.HistoryPage(ctx, "project:"+o.project, time.Time{}, auditSample, "")
		records = page.Records
	}
	seen := slices.ContainsFunc(records, func(r wire.AuditRecord) bool {
		return o.user != "" || slices.ContainsFunc(r.Changes, func(c wire.Change) bool { return c.Consumer != "" })
	})
	owner := fmt.Sprintf("project %q", o.project)
	if o.user != "" {
		owner = fmt.Sprintf("user %q", o.user)
	}
	switch {
	case client.IsRejected(err):
		return "warning: " + owner + " holds nothing, and without an audit the cluster may never have seen it; check the spelling"
	case err == nil && !seen:
		return "warning: the cluster has never seen a claim of " + owner + "; check the spelling"
	}
	return ""
}
