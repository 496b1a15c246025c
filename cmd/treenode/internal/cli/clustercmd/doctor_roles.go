package clustercmd

import (
	"context"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

// examineRoles looks whether Nova's user may do all that Nova needs now and then. It
// asks Keystone, if that has vouched for who runs this.
func examineRoles(ctx context.Context, s *remote.Session, f *findings) {
	if !s.Cloud.Authenticated() {
		return
	}
	ask, cancel := context.WithTimeout(ctx, cmdutil.RolesTimeout)
	defer cancel()
	lacking, err := s.Cloud.Login.Unserving(ask, s.Cloud.Keystone)
	if err != nil {
		f.OK("roles", "", "not looked at, it takes an administrator of Keystone: %v", err)
		return
	}
	for _, l := range lacking {
		f.Bad(warning, "roles", l.User, l.Found(), l.Command())
	}
	if len(lacking) == 0 {
		f.OK("roles", "", "no user of Nova's lacks the role service")
	}
}
