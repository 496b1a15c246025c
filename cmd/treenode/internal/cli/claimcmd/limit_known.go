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

// warning returns a warning if the cluster has never seen the owner: as a stored user, in a claim, or in
// the audit of the responding node. Limits do not count, or a misspelled name would be known the second time.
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
		users, _ := s.Users(ctx) // if they cannot be read, the audit decides
		if slices.ContainsFunc(users, func(u client.User) bool { return u.Name == o.user }) {
			return ""
		}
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
