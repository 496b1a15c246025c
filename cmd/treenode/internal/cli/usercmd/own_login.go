package usercmd

import (
	"context"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/transport/wire"
)

// updateOwnLogin stores a user's new token if it has replaced the token of the stored login. The
// only administrator could otherwise lock themselves out.
func updateOwnLogin(ctx context.Context, s *session.Session, user, token string) {
	stored, isOwn := s.StoredLogin()
	isOwn = isOwn && stored.User == user
	// A node authenticates with its own state. The first read makes it catch up.
	_, err := s.Users(client.WithConsistency(ctx, wire.Linearizable))
	if err == nil {
		_, err = s.WhoAmI(ctx)
	}
	switch replaced := client.CodeOf(err) == wire.CodeUnauthenticated; {
	case replaced && isOwn:
		replaceLogin(s, stored, token)
	case replaced:
		note(s, "The token with which you ran this command no longer works. Replace it with the new token.")
	case err != nil && isOwn:
		note(s, "warning: your stored login may have the old token. If it stops working, log in with the new one.")
	}
}

func replaceLogin(s *session.Session, stored login.Login, token string) {
	old := stored.Token
	stored.Token = token
	if err := stored.Replace(stored); err != nil {
		note(s, "warning: your stored login has the old token, and can't be updated: %v", err)
		return
	}
	note(s, "Your stored login now uses the new token.")
	if err := setup.ReplaceAdminLogin(old, stored); err != nil {
		note(s, "warning: %s has the old token, and can't be updated: %v", setup.AdminLoginFile, err)
	}
}

// markFounded keeps "treenode invite" on this computer from founding the session's cluster again, with
// tokens that may have been replaced since "treenode init".
func markFounded(s *session.Session) {
	l, err := s.Login("", "")
	if err == nil {
		err = setup.MarkFounded(l.CA)
	}
	if err != nil {
		note(s, "warning: cannot record that the cluster has run, so a reinstalled node might found it again with its first tokens: %v", err)
	}
}
