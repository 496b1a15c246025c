package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/reload"
	"github.com/treenode/treenode/cmd/treenode/internal/host/stall"
	"github.com/treenode/treenode/internal/limitread"
)

// Target is the cluster that a command connects to.
type Target struct {
	Endpoints []string
	TLS       *tls.Config // nil for plain text, or the system's CAs
	// caFile is the value of --cacert.
	caFile string
	// storedCA is the stored login's CA, if TLS was made from it.
	storedCA string
	// storedToken is the stored login's token, if it may be sent to Endpoints.
	storedToken string
	// login is the stored login that storedToken is from.
	login login.Login
	// storedEndpoints is set if Endpoints are those of the stored login.
	storedEndpoints bool
	// memberCache is the directory for client.WithMemberCache, or "".
	memberCache string
}

// FindTarget returns the cluster that flags and variables name. With useLogin, the stored
// login fills in what they leave open.
func FindTarget(cmd *cobra.Command, useLogin bool) (Target, error) {
	return settingsOf(cmd).findTarget(cmd.Context(), useLogin)
}

func (s *Settings) findTarget(ctx context.Context, useLogin bool) (t Target, err error) {
	t.Endpoints, err = s.endpoints()
	if err != nil {
		return t, err
	}
	t.caFile, _ = s.flags.GetString("cacert") // tlsConfig reports an error
	t.TLS, err = s.tlsConfig()
	if err != nil || !useLogin {
		return t, err
	}
	if !s.flags.Changed("endpoint") {
		t.memberCache = s.stateDir
	}
	done := stall.Watch(s.loginPath, s.warnings)
	stored, err := t.chooseLogin(ctx, s)
	done()
	switch {
	case errors.Is(err, login.ErrNotLoggedIn), err != nil && s.endpointGiven():
		return t, nil
	case err != nil:
		return t, cmdutil.Usagef("%w", err)
	case !s.endpointGiven():
		t.Endpoints, t.storedEndpoints = slices.Clone(stored.Endpoints), true
		t.memberCache = filepath.Dir(s.loginPath)
	}
	return t, t.applyLogin(stored)
}

// applyLogin adds the login's CA for the login's own endpoints. It adds the token only if
// every server has to present a certificate of that CA.
func (t *Target) applyLogin(stored login.Login) error {
	config, err := stored.TLSConfig()
	if err != nil {
		return err
	}
	known, plain := true, false
	for _, e := range t.Endpoints {
		known = known && sharesEndpoint(stored.Endpoints, []string{e})
		plain = plain || strings.Contains(bareEndpoint(e), "://")
	}
	if known && t.TLS == nil {
		t.TLS = config
	}
	lacksCA := known && t.TLS.RootCAs == nil
	if lacksCA || t.TLS == config {
		t.TLS.RootCAs = config.RootCAs
		t.storedCA = stored.CA
	}
	sameCA := t.TLS != nil && t.TLS.RootCAs.Equal(config.RootCAs)
	verifiedByOwnCA := stored.CA != "" && !plain
	// A client certificate names a user, as a token does.
	if sameCA && t.TLS.GetClientCertificate == nil && (known || verifiedByOwnCA) {
		t.storedToken = stored.Token
		t.login = stored
	}
	return nil
}

// tlsSource returns the target's TLS configuration, with CA files read again as they change.
// With the stored token they are not, because it must never go to a server of another CA.
func (t Target) tlsSource(s *Settings) func() (*tls.Config, error) {
	if t.caFile == "" || t.storedToken != "" {
		return func() (*tls.Config, error) { return t.TLS, nil }
	}
	current := reload.Value(t.TLS, t.caFile, s.warnings, s.tlsConfig)
	return func() (*tls.Config, error) { return current(), nil }
}

// Login returns a user's login to the connection's cluster.
func (c *Conn) Login(user, token string) (login.Login, error) {
	l := login.Login{CA: c.target.storedCA, User: user, Token: token}
	if path := c.target.caFile; path != "" {
		ca, err := limitread.File(path, 1<<20)
		if err != nil {
			return l, cmdutil.Usagef("--cacert: %w", err)
		}
		l.CA = string(ca)
	}
	for _, e := range c.Addresses {
		if c.target.TLS == nil && !strings.Contains(e, "://") {
			e = "http://" + e // in a login, host:port means https
		}
		l.Endpoints = append(l.Endpoints, e)
	}
	return l, nil
}

// UsesLogin reports whether the connection sends the stored login's token.
func (c *Conn) UsesLogin() bool { return c.target.storedToken != "" }

// OverriddenLoginHint returns a newline and a sentence if a login is stored and variables take
// precedence over it, and otherwise "".
func OverriddenLoginHint() string {
	overrides := LoginOverrides()
	if _, err := login.Load(); err != nil || len(overrides) == 0 {
		return ""
	}
	return "\nTo use your stored login: unset " + strings.Join(overrides, " ")
}

// LoginOverrides returns the set variables that take precedence over the stored login.
func LoginOverrides() []string {
	names := []string{cmdutil.EndpointsVariable, cmdutil.TokenVariable, "OS_CLOUD", "OS_AUTH_URL", "OS_CLIENT_CONFIG_FILE"}
	for _, name := range []string{"ENDPOINT", "TOKEN_FILE", "CACERT", "CERT", "OS_CLOUD"} {
		names = append(names, cmdutil.EnvPrefix+name)
	}
	return slices.DeleteFunc(names, func(name string) bool { return os.Getenv(name) == "" })
}
