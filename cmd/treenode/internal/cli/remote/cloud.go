package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/auth"
)

// Cloud is an OpenStack cloud, configured by clouds.yaml or OS_* variables. Its Keystone issues
// tokens and lists the cluster in its catalog. Keystone is contacted only if a node requires a
// token or no endpoint was given. The token is never stored on disk.
type Cloud struct {
	Login     *openstack.Login
	Keystone  *http.Client      // for Keystone
	next      http.RoundTripper // for the cluster
	allowHTTP bool              // tokens may be sent without TLS
	fromFlag  bool              // named by --os-cloud, so configuration errors are fatal
	settings  *Settings

	mu    sync.Mutex
	token string
	err   error // why no token could be obtained
}

func addCloudFlag(f *pflag.FlagSet) {
	f.String("os-cloud", "", "cloud in clouds.yaml whose Keystone provides the token and endpoint if they "+
		"are not given (also $OS_CLOUD, or $OS_AUTH_URL, $OS_USERNAME and so on)")
}

// CloudFromFlags returns the cloud that the flags and environment configure, or nil. Incomplete
// OS_* variables are not an error here, because many shells have some set.
func CloudFromFlags(cmd *cobra.Command) (*Cloud, error) { return settingsOf(cmd).cloud() }

func (s *Settings) cloud() (*Cloud, error) {
	name, err := s.flags.GetString("os-cloud")
	if err != nil {
		return nil, err
	}
	login, err := openstack.Find(s.getenv, name)
	if err == nil && login == nil {
		return nil, nil //nolint:nilnil // no cloud is configured
	}
	c := &Cloud{Login: login, err: err, fromFlag: name != "", settings: s}
	c.allowHTTP, err = s.flags.GetBool("token-over-http")
	if err != nil {
		return nil, err
	}
	if login != nil {
		c.Keystone, c.err = login.HTTP()
		if c.err == nil {
			s.adapt(c.Keystone)
		}
		if ignored := login.Unsupported(); ignored != "" {
			fmt.Fprintf(s.warnings, "clouds.yaml: ignoring %s, which is not supported\n", ignored)
		}
	}
	if c.err != nil && c.fromFlag {
		return nil, cmdutil.Usagef("--os-cloud: %w", c.err)
	}
	return c, nil
}

// Find returns the cluster's endpoint from the Keystone catalog. If the lookup fails, a read-only
// command warns and uses fallback; a mutating command fails, because fallback may be a different
// cluster.
func (c *Cloud) Find(ctx context.Context, timeout time.Duration, fallback []string) ([]string, error) {
	err := c.err
	if c.Keystone != nil && err == nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		found, findErr := c.Login.Endpoint(ctx, c.Keystone)
		if findErr == nil {
			return []string{nativeRoot(found)}, nil
		}
		err = findErr
	}
	switch {
	case c.fromFlag:
		return nil, fmt.Errorf("no --endpoint given, and the cluster could not be looked up in Keystone's catalog: %w", err)
	case c.settings.mutates:
		return nil, cmdutil.Usagef("cannot find the cluster that the OpenStack settings name: %w\n"+
			"Nothing was changed. Select a cluster with --endpoint, or fix or unset the OS_* variables%s", err, OverriddenLoginHint())
	}
	_, err = fmt.Fprintf(c.settings.warnings, "using %s: no --endpoint given, and the cluster could not be looked up in Keystone's catalog: %v%s\n", strings.Join(fallback, ","), err, OverriddenLoginHint())
	return fallback, err
}

// nativeRoot returns the URL of the native API, which is always at the root path, wherever the Placement API is mounted.
func nativeRoot(placement string) string {
	return strings.TrimSuffix(strings.TrimRight(placement, "/"), "/placement")
}

// isMutatingCommand reports whether cmd changes the cluster.
func isMutatingCommand(cmd *cobra.Command) bool {
	return cmd.Flags().Lookup("request-id") != nil || slices.Contains(otherMutatingCommands, strings.TrimPrefix(cmd.CommandPath(), "treenode "))
}

// otherMutatingCommands change the cluster but have no --request-id flag.
var otherMutatingCommands = []string{
	"agent", "import", "run", "submit", "cluster add", "cluster remove", "cluster transfer", "cluster log-level", "cluster token new", "cluster token revoke",
	"user add", "cancel", "retry", "dismiss", "drain",
}

// client returns a copy of base that authenticates when a node requires it.
func (c *Cloud) client(base *http.Client) *http.Client {
	c.next = cmp.Or(base.Transport, http.DefaultTransport)
	authClient := *base
	authClient.Transport = c
	authClient.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &authClient
}

// RoundTrip implements http.RoundTripper.
func (c *Cloud) RoundTrip(r *http.Request) (*http.Response, error) {
	cached := c.cachedToken()
	resp, err := c.send(r, cached)
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		return resp, err
	}
	wantsKeystone := strings.HasPrefix(resp.Header.Get("Www-Authenticate"), "Keystone ")
	hasOwnToken := r.Header.Get(auth.TokenHeader) != ""
	canResend := r.Body == nil || r.GetBody != nil
	if !wantsKeystone || hasOwnToken || !canResend {
		return resp, nil
	}
	token, err := c.authenticate(r, cached)
	if err != nil {
		return resp, nil //nolint:nilerr // return the 401; TokenHint reports c.err
	}
	// As after a redirect, Response tells the client that the first request has had its response. Without
	// it, the client must assume that the first request may have been applied.
	retry := r.Clone(r.Context())
	retry.Response = resp
	if r.GetBody != nil {
		retry.Body, err = r.GetBody()
		if err != nil {
			return resp, nil //nolint:nilerr // as above
		}
	}
	if err := resp.Body.Close(); err != nil {
		return nil, err
	}
	return c.send(retry, token)
}

func (c *Cloud) cachedToken() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.token
}

func (c *Cloud) send(r *http.Request, token string) (*http.Response, error) {
	if token != "" && c.maySendToken(r.URL) && r.Header.Get(auth.TokenHeader) == "" {
		r = r.Clone(r.Context())
		r.Header.Set(auth.TokenHeader, token)
	}
	return c.next.RoundTrip(r)
}

// authenticate gets a new token after a node rejected the cached one.
func (c *Cloud) authenticate(r *http.Request, rejected string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Login == nil || c.Keystone == nil {
		return "", c.err
	}
	if !c.maySendToken(r.URL) {
		c.err = fmt.Errorf("refusing to send a token to %s unencrypted: use https or --token-over-http", r.URL.Host)
		return "", c.err
	}
	if rejected != "" && c.token == rejected {
		c.Login.Renew()
	}
	// The client traces r's context, and would count a connection to Keystone as another copy of r.
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer context.AfterFunc(r.Context(), func() { cancel(context.Cause(r.Context())) })()
	c.token, c.err = c.Login.Token(ctx, c.Keystone)
	return c.token, c.err
}

func (c *Cloud) maySendToken(u *url.URL) bool {
	ip := net.ParseIP(u.Hostname())
	local := u.Hostname() == "localhost" || ip.IsLoopback()
	return c.allowHTTP || u.Scheme == "https" || local
}

// Authenticated reports whether a token was obtained from Keystone.
func (c *Cloud) Authenticated() bool { return c != nil && c.cachedToken() != "" }

// TokenHint returns the advice for an unauthenticated request.
func (c *Conn) TokenHint() string {
	if c.Cloud != nil {
		c.Cloud.mu.Lock()
		defer c.Cloud.mu.Unlock()
		if c.Cloud.err != nil {
			return "Could not get a Keystone token: " + c.Cloud.err.Error() + OverriddenLoginHint()
		}
	}
	if c.UsesLogin() {
		return "The cluster rejects the token of your login. Ask an administrator for a new login line, and run \"treenode login\"."
	}
	return "You are not logged in to this cluster, or your token is not valid.\nA token comes from \"treenode login\", --token-file or $" + cmdutil.TokenVariable + ". For Keystone, name a cloud in " +
		"clouds.yaml with --os-cloud\n" +
		"or $OS_CLOUD, or set $OS_AUTH_URL, $OS_USERNAME and so on, as for the openstack command."
}

// clusterHTTP returns an HTTP client for the cluster's nodes.
func clusterHTTP(tlsConfig *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&redial.Dialer{Net: net.Dialer{Timeout: 3 * time.Second}, Fresh: true}).DialContext,
		TLSClientConfig: tlsConfig, TLSHandshakeTimeout: 5 * time.Second, IdleConnTimeout: 90 * time.Second,
	}}
}
