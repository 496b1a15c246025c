package usercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// issue adds the user, or gives an existing one a token, or finishes an earlier run that did so. It
// replaces a token only if asked to. It returns a token and an error if the outcome is unknown.
func issue(ctx context.Context, s *session.Session, o addOptions, pending *pendingToken) (token string, err error) {
	users, listErr := s.Users(ctx)
	lockedOut := client.CodeOf(listErr) == wire.CodeUnauthenticated
	applied := false
	if pending.Token != "" && (listErr == nil || lockedOut) {
		if applied, err = accepts(ctx, s, o.Name, pending.Token); err != nil {
			return "", err
		}
	}
	user := findUser(users, o.Name)
	switch name := phrase.ShellQuote(o.Name); {
	case user != nil && o.conflictsWith(user):
		return "", fmt.Errorf("user %s already exists with other roles or another project; to change them: treenode user set %s --help", name, name)
	case applied && (lockedOut || !o.newToken):
		// Otherwise --new-token goes on, because it may be the earlier token that was stolen.
		note(s, "An earlier run of this command has stored the token.")
		return pending.Token, nil
	case listErr != nil:
		return "", listErr
	}
	if err := checkReplacement(o, user); err != nil {
		return "", err
	}
	notes := notesOnAdding(ctx, s, o, user, users)
	write := func(ctx context.Context) (string, error) {
		switch {
		case user == nil:
			return s.AddUser(ctx, o.NewUser)
		case o.newToken:
			return s.IssueToken(ctx, o.Name, o.TokenName)
		}
		return s.IssueToken(usertoken.WithOnlyNew(ctx), o.Name, o.TokenName)
	}
	if pending.RequestID != "" && !applied {
		token, err = repeat(ctx, s, o.Name, pending, write)
	}
	if token == "" && err == nil {
		token, err = writeNew(ctx, pending, write)
	}
	if token != "" {
		printNotes(s, notes)
	}
	return token, err
}

// conflictsWith reports whether the options name a project, roles or system scope that user does not have.
func (o addOptions) conflictsWith(user *client.User) bool {
	otherProject := o.Project != "" && o.Project != user.Project
	otherRoles := o.Roles != nil && !slices.Equal(o.Roles, user.Roles)
	lacksSystem := o.System && !user.System
	return otherProject || otherRoles || lacksSystem
}

// tokenWrite is a request that stores the token of client.WithNewToken.
type tokenWrite func(context.Context) (token string, err error)

// writeNew stores a new token in the cluster. It is on disk before it is sent, so that it survives the
// end of the process.
func writeNew(ctx context.Context, pending *pendingToken, write tokenWrite) (string, error) {
	earlier := pending.pendingRequest
	pending.keep(pendingRequest{Token: usertoken.New()})
	token, err := write(client.WithNewToken(ctx, pending.Token))
	switch failed, ok := errors.AsType[*client.Error](err); {
	case ok && token != "":
		pending.keep(pendingRequest{Token: token, RequestID: failed.RequestID})
	case err != nil && earlier.Token != "":
		pending.keep(earlier)
	case err != nil:
		err = errors.Join(err, pending.remove())
	}
	return token, err
}

// repeat sends an earlier run's request again, so that its first copy has no effect if it arrives late.
// It returns neither token nor error if that request is over: it has expired, it was another one, or its
// token was stored and has since been revoked.
func repeat(ctx context.Context, s *session.Session, user string, pending *pendingToken, write tokenWrite) (string, error) {
	token, err := write(client.WithNewToken(client.WithRequestID(ctx, pending.RequestID), pending.Token))
	if failed, ok := errors.AsType[*client.Error](err); ok && (failed.IsRejected() || failed.Status == wire.StatusOf(wire.CodeRequestIDExpired)) {
		return "", nil
	}
	if err != nil {
		return token, err
	}
	if valid, err := accepts(ctx, s, user, token); !valid {
		return "", err
	}
	return token, nil
}

// checkReplacement returns an error unless --new-token is given exactly if a token would be replaced.
// user is nil if there is none of that name.
func checkReplacement(o addOptions, user *client.User) error {
	name, tokens := phrase.ShellQuote(o.Name), tokenNames(user)
	switch exists := slices.Contains(tokens, o.TokenName); {
	case exists == o.newToken:
		return nil
	case exists:
		return fmt.Errorf("user %s already exists and has the token %q. For a further login, such as on another machine, add --token-name %s\n"+
			"To replace the token, which ends the logins that have it, add --new-token", name, o.TokenName, unusedTokenName(tokens))
	case user == nil:
		return cmdutil.Usagef("--new-token: there is no user %s; omit --new-token to add the user", name)
	case len(tokens) == 0:
		return cmdutil.Usagef("--new-token: %s has no token to replace; omit --new-token to issue one", name)
	}
	return cmdutil.Usagef("--new-token: %s has no token named %q, so nothing would be replaced. Their tokens are: %s\n"+
		"Choose one with --token-name, or leave out --new-token to add another", name, o.TokenName, strings.Join(tokens, ", "))
}

// unusedTokenName returns a name that none of a user's tokens has.
func unusedTokenName(tokens []string) string {
	for n := 2; ; n++ {
		if name := fmt.Sprintf("login-%d", n); !slices.Contains(tokens, name) {
			return name
		}
	}
}

func findUser(users []client.User, name string) *client.User {
	if i := slices.IndexFunc(users, func(u client.User) bool { return u.Name == name }); i >= 0 {
		return &users[i]
	}
	return nil
}

// tokenNames returns the names of a user's tokens. user may be nil.
func tokenNames(user *client.User) (names []string) {
	if user != nil {
		for _, t := range user.Tokens {
			names = append(names, t.Name)
		}
	}
	return names
}

// accepts reports whether the session's cluster takes a token for that of the user.
func accepts(ctx context.Context, s *session.Session, user, token string) (bool, error) {
	c, err := client.New(s.Addresses, append(slices.Clip(s.Options), client.WithToken(token))...)
	if err != nil {
		return false, err
	}
	defer c.Close()
	who, err := c.WhoAmI(ctx)
	if client.CodeOf(err) == wire.CodeUnauthenticated {
		return false, nil
	}
	return who.User == user, err
}
