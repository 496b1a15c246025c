package servecmd

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/server"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/auth/clientcert"
	"github.com/treenode/treenode/transport/auth/keystone"
	"github.com/treenode/treenode/transport/auth/statictoken"
)

const (
	authNone         = "noauth2"
	authKeystone     = "keystone"
	authTokens       = "tokens"
	authCertificates = "certificates"
)

var authModes = []string{authNone, authKeystone, authTokens, authCertificates}

// Rate limit for failed authentication attempts per address.
const (
	failedAttemptsBurst     = 20
	failedAttemptsPerSecond = 1
)

// authFlags holds the authentication and rate limit flags of serve.
type authFlags struct {
	mode, keystoneFile, tokensFile, certsFile string
	rate                                      float64
	burst                                     int
}

func (a *authFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&a.mode, "auth", authNone, "how users prove who they are: noauth2 believes the token (user:project), keystone asks Keystone, tokens and certificates have files")
	f.StringVar(&a.keystoneFile, "auth-keystone-file", "", "YAML file with the keys of a section keystone_authtoken: auth_url, username, password, …")
	f.StringVar(&a.tokensFile, "auth-tokens-file", "", "YAML file with the tokens of --auth tokens; see \"treenode token\"")
	f.StringVar(&a.certsFile, "auth-client-certs", "", "YAML file that maps client certificates to users, beside --auth keystone, tokens or certificates")
	f.Float64Var(&a.rate, "rate-limit", 0, "requests a second that each user of a project may send; 0 for no limit")
	f.IntVar(&a.burst, "rate-limit-burst", 0, "requests that may come at once within --rate-limit (default: those of two seconds)")
	cmdutil.CompleteFlag(cmd, "auth", authModes...)
}

// apply validates the flags and stores the authenticator and rate limiter in c.
func (a *authFlags) apply(c *server.Config, log hclog.Logger) error {
	if !slices.Contains(authModes, a.mode) {
		return cmdutil.Usagef("auth: %q is not one of %s", a.mode, strings.Join(authModes, ", "))
	}
	for _, one := range []struct{ mode, flag, value string }{
		{authKeystone, "auth-keystone-file", a.keystoneFile}, {authTokens, "auth-tokens-file", a.tokensFile},
	} {
		if (a.mode == one.mode) != (one.value != "") {
			return cmdutil.Usagef("%s: it is for --auth %s only", one.flag, one.mode)
		}
	}
	switch {
	case a.certsFile == "" && a.mode == authCertificates, a.certsFile != "" && a.mode == authNone:
		return cmdutil.Usagef("auth-client-certs: it is for --auth certificates, tokens or keystone only")
	case a.certsFile != "" && c.TLS.ClientCA == "":
		return cmdutil.Usagef("auth-client-certs: it needs --tls-client-ca")
	case !(a.rate >= 0 && a.rate <= 1e6) || a.burst < 0:
		return cmdutil.Usagef("rate-limit: it must be from 0 to a million, and --rate-limit-burst not negative")
	}
	authn, err := a.authenticator(log)
	if err != nil {
		return err
	}
	c.Auth, c.Authenticated = authn, authn != nil
	return a.limit(c)
}

// authenticator returns the authenticator for the mode, or nil for noauth2.
func (a *authFlags) authenticator(log hclog.Logger) (auth.Authenticator, error) {
	attempts := auth.NewAttempts(failedAttemptsPerSecond, failedAttemptsBurst)
	var authn auth.Authenticator
	switch a.mode {
	case authKeystone:
		config, err := keystone.Load(a.keystoneFile)
		if err != nil {
			return nil, cmdutil.Usagef("auth-keystone-file: %w", err)
		}
		if config.Plain() {
			log.Warn("this node's password and everybody's tokens go to Keystone unencrypted: auth_url is http", "auth_url", config.AuthURL)
		}
		if authn, err = keystone.New(config, attempts, log.Named("keystone")); err != nil {
			return nil, cmdutil.Usagef("auth-keystone-file: %w", err)
		}
	case authTokens:
		var err error
		if authn, err = statictoken.Open(a.tokensFile, attempts, log.Named("tokens")); err != nil {
			return nil, cmdutil.Usagef("auth-tokens-file: %w", err)
		}
	}
	if a.certsFile == "" {
		return authn, nil
	}
	certs, err := clientcert.Open(a.certsFile, authn)
	if err != nil {
		return nil, cmdutil.Usagef("auth-client-certs: %w", err)
	}
	return certs, nil
}

// limit sets up the rate limit per principal. It is a wrapper because, under noauth2, each API
// supplies its own authenticator: they treat requests without a token differently.
func (a *authFlags) limit(c *server.Config) error {
	if a.rate == 0 {
		return nil
	}
	c.Limit = func(authn auth.Authenticator) (auth.Authenticator, error) {
		burst := a.burst
		if burst == 0 {
			burst = int(2*a.rate) + 1
		}
		return auth.NewLimited(authn, a.rate, burst)
	}
	return nil
}
