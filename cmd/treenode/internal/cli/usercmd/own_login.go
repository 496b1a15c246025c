package usercmd

import (
	"context"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/wire"
)

// updateOwnLogin stores a user's new token if it has replaced the token of the stored login. The
// only administrator could otherwise lock themselves out.
func updateOwnLogin(ctx context.Context, s *remote.Session, user, token string) {
	stored, err := login.Load()
	if err != nil || !s.UsesLogin() || stored.User != user {
		return
	}
	// A node authenticates with its own state. The first read makes it catch up.
	if _, err = s.Users(ctx); err == nil {
		_, err = s.WhoAmI(ctx)
	}
	if client.CodeOf(err) != wire.CodeUnauthenticated {
		return
	}
	stored.Token = token
	if err := stored.Save(); err != nil {
		note(s, "warning: your stored login has the old token, and can't be updated: %v", err)
		return
	}
	note(s, "Your stored login now uses the new token.")
}
