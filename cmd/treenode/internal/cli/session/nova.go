package session

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// WarnIfNovaMoved prints one warning if the changes put a provider that Nova manages below a new parent.
// Placement's candidates can combine any providers of a tree, so they could then span several hosts.
func (s *Session) WarnIfNovaMoved(ctx context.Context, changes []wire.Change) {
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	created := "" // a new provider's name is listed directly before its parent
	for _, c := range changes {
		if c.Field == "name" && c.Before == "" {
			created = c.Provider
		}
		if c.Field != "parent" || c.After == "" || c.Provider == created {
			continue
		}
		p, err := s.Provider(ctx, c.Provider)
		if err != nil {
			return // the change succeeded; the warning is optional
		}
		if slices.ContainsFunc(p.Traits, isNovaTrait) {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "warning: Nova manages %s, and treats each tree as one machine. Below a rack, a server can get the CPUs of one host\n"+
				"and the memory of another. Keep each of Nova's hosts a root (\"treenode provider move HOST --to-root\"), and group them with aggregates.\n", treeview.Printable(p.Name))
			return
		}
	}
}

// isNovaTrait reports whether trait shows that Nova manages a provider. Agents set COMPUTE_NODE too.
func isNovaTrait(trait string) bool {
	return trait == "OWNER_NOVA" || (strings.HasPrefix(trait, "COMPUTE_") && trait != "COMPUTE_NODE")
}
