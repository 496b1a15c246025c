package clustercmd

import (
	"context"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

// checkRoles checks that Nova's user has all the roles that Nova needs. It runs only if the command
// authenticated with Keystone.
func checkRoles(ctx context.Context, s *remote.Session, f *findings) {
	if !s.Cloud.Authenticated() {
		return
	}
	reqCtx, cancel := context.WithTimeout(ctx, cmdutil.RolesTimeout)
	defer cancel()
	lacking, err := s.Cloud.Login.Unserving(reqCtx, s.Cloud.Keystone)
	if err != nil {
		f.OK("roles", "", "not checked, because it requires a Keystone administrator: %v", err)
		return
	}
	for _, l := range lacking {
		f.Bad(verdictWarn, "roles", l.User, l.Found(), l.Command())
	}
	if len(lacking) == 0 {
		f.OK("roles", "", "Nova's users have the role service")
	}
}
