package servecmd

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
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
	mode, keystoneFile, tokensFile, certsFile, foundingFile string
	rate                                                    float64
	burst                                                   int
}

func (a *authFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&a.mode, "auth", authNone, "authentication: noauth2 trusts the token (user:project), keystone asks Keystone, tokens accepts stored users and a token file, certificates uses a file")
	f.StringVar(&a.keystoneFile, "auth-keystone-file", "", "YAML file with the keys of a section keystone_authtoken: auth_url, username, password, …")
	f.StringVar(&a.tokensFile, "auth-tokens-file", "", "YAML file with tokens for --auth tokens, beside the stored users; see \"treenode token\"")
	f.StringVar(&a.foundingFile, "auth-founding-file", "", "file with the first users of a new cluster, which stores them once; \"treenode join\" writes it")
	f.StringVar(&a.certsFile, "auth-client-certs", "", "YAML file that maps client certificates to users; for --auth keystone, "+
		"tokens or certificates")
	f.Float64Var(&a.rate, "rate-limit", 0, "requests per second for each user of a project; 0 for no limit")
	f.IntVar(&a.burst, "rate-limit-burst", 0, "burst size for --rate-limit (default: two seconds of requests)")
	cmdutil.CompleteFlag(cmd, "auth", authModes...)
}

// apply validates the flags and stores the authenticator and rate limiter in c.
func (a *authFlags) apply(c *server.Config, log hclog.Logger) error {
	if !slices.Contains(authModes, a.mode) {
		return cmdutil.SettingErrorf("auth", "%q is not one of %s", a.mode, strings.Join(authModes, ", "))
	}
	for _, one := range []struct{ mode, flag, value string }{
		{authKeystone, "auth-keystone-file", a.keystoneFile}, {authTokens, "auth-tokens-file", a.tokensFile}, {authTokens, "auth-founding-file", a.foundingFile},
	} {
		if a.mode != one.mode && one.value != "" {
			return cmdutil.SettingErrorf(one.flag, "must be used together with --auth %s", one.mode)
		}
	}
	switch {
	case a.mode == authKeystone && a.keystoneFile == "":
		return cmdutil.SettingErrorf("auth-keystone-file", "required by --auth keystone")
	case a.mode == authTokens && a.tokensFile+a.foundingFile+a.certsFile == "" && startsEmptyCluster(c):
		return cmdutil.SettingErrorf("auth-tokens-file", "required by --auth tokens on a new cluster, which has no stored users yet")
	case a.certsFile == "" && a.mode == authCertificates, a.certsFile != "" && a.mode == authNone:
		return cmdutil.SettingErrorf("auth-client-certs", "required by --auth certificates, and not allowed with --auth noauth2")
	case a.certsFile != "" && c.TLS.ClientCA == "":
		return cmdutil.SettingErrorf("auth-client-certs", "requires --tls-client-ca")
	case !(a.rate >= 0 && a.rate <= 1e6) || a.burst < 0:
		return cmdutil.SettingErrorf("rate-limit", "must be from 0 to 1000000, and --rate-limit-burst must not be negative")
	}
	if err := a.setAuthenticator(c, log); err != nil {
		return err
	}
	c.Authenticated = a.mode != authNone
	return a.limit(c)
}

// startsEmptyCluster reports whether the node has neither data nor other nodes to get data from.
func startsEmptyCluster(c *server.Config) bool {
	entries, err := os.ReadDir(c.DataDir)
	hasData := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }) // a new volume has that
	return len(c.Join) == 0 && !hasData && (err == nil || errors.Is(err, fs.ErrNotExist))
}

// setAuthenticator sets c.Auth and c.StoredUsers as the mode requires. Both stay nil for noauth2.
func (a *authFlags) setAuthenticator(c *server.Config, log hclog.Logger) error {
	attempts := auth.NewAttempts(failedAttemptsPerSecond, failedAttemptsBurst)
	var (
		tokens *statictoken.Authenticator
		certs  *clientcert.Authenticator
		err    error
	)
	if a.mode == authKeystone {
		config, err := keystone.Load(a.keystoneFile)
		if err != nil {
			return cmdutil.SettingErrorf("auth-keystone-file", "%w", err)
		}
		if config.Plain() {
			log.Warn("auth_url uses http: this node's password and all tokens are sent to Keystone unencrypted", "auth_url", config.AuthURL)
		}
		c.Auth, err = keystone.New(config, attempts, log.Named("keystone"))
		if err != nil {
			return cmdutil.SettingErrorf("auth-keystone-file", "%w", err)
		}
	}
	if a.tokensFile != "" {
		if tokens, err = statictoken.Open(a.tokensFile, attempts, log.Named("tokens")); err != nil {
			return cmdutil.SettingErrorf("auth-tokens-file", "%w", err)
		}
		c.Auth, c.TokensReloader = tokens, tokens.Reloader()
	}
	if a.certsFile != "" {
		if certs, err = clientcert.Open(a.certsFile, c.Auth); err != nil {
			return cmdutil.SettingErrorf("auth-client-certs", "%w", err)
		}
		c.Auth, c.ClientCertsReloader = certs, certs.Reloader()
		if c.ClientCertsReloader != nil {
			c.ClientCertsReloader.Report = func(reloaded bool, err error) {
				if err != nil {
					log.Error("cannot reload the file of --auth-client-certs", "error", err)
				} else if reloaded {
					log.Info("reloaded the file of --auth-client-certs")
				}
			}
		}
	}
	if a.mode == authTokens {
		c.StoredUsers = &server.StoredUsers{FoundingFile: a.foundingFile, Attempts: attempts.NewSeparate(), OtherUsers: func(name string) string {
			switch {
			case tokens != nil && tokens.HasUser(name):
				return "this node's token file"
			case certs != nil && certs.HasUser(name):
				return "a client certificate"
			}
			return ""
		}}
	}
	return nil
}

// limit sets up the rate limit per principal, as a wrapper for authenticators. There can be several:
// under noauth2 each API has its own, since they treat requests without a token differently.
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
