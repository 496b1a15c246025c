package auditcmd

import (
	"context"
	"io"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// This file adds the present state to the history of an id. It ignores errors, because the audit log must be readable
// without a leader.

// maxPoolsShown limits the pools whose holders are printed. Every switch may list the same port.
const maxPoolsShown = 10

// learnHolderNames looks up the names of the last claims in records. The record of an amendment does not have the name.
func learnHolderNames(ctx context.Context, s *session.Session, records []wire.AuditRecord) {
	var changes []wire.Change
	for _, r := range slices.Backward(records) {
		changes = append(changes, r.Changes...)
	}
	s.LearnHolderNames(ctx, changes)
}

// printPresentHolders says which pools list an id, and who holds it in each.
func printPresentHolders(ctx context.Context, s *session.Session, out io.Writer, id string) {
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	pools, err := s.ProvidersPage(ctx, client.ProviderFilter{ID: id}, maxPoolsShown, "")
	if err == nil && len(pools.Providers) == 0 {
		render.Linef(out, "No provider lists %s now.", id)
	}
	for _, p := range pools.Providers {
		holders, _, err := lookup.Consumers(ctx, s.Client, client.ConsumerFilter{Provider: p.UUID, Holding: id}, 0)
		if err == nil && len(holders) == 0 {
			render.Linef(out, "%s of %s is free.", id, treeview.Printable(p.Name))
		}
		for _, c := range holders {
			state := c.Label()
			if !c.IsLeftover() {
				state = "held by " + state
			}
			render.Linef(out, "%s of %s is %s.", id, treeview.Printable(p.Name), treeview.Printable(state))
		}
	}
	if pools.Next != "" {
		render.Linef(out, "%s", s.WithConnectionInHints("More providers list it: treenode provider list --id "+id))
	}
}
