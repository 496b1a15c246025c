package clustercmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/redial"
)

// checkNames warns about root names that differ only in case or spaces, which people and
// case-insensitive databases confuse.
func checkNames(ctx context.Context, s *session.Session, f *findings) {
	reqCtx, cancel := withCheckTimeout(ctx, s, 3*doctorTimeout)
	defer cancel()
	var names []string
	for p, err := range s.Roots(reqCtx) {
		if err != nil {
			f.Bad(verdictWarn, "names", "", "could not read all names: "+err.Error(), "try again when the cluster is less busy")
			return
		}
		names = append(names, p.Name)
	}
	similar := migrate.GroupSimilar(names)
	for _, group := range similar {
		f.Bad(verdictWarn, "names", group[0], "these names differ only in case or spaces: "+phrase.QuotedList(group),
			"find out which one is the real host (treenode provider show), and remove or rename the other")
	}
	if len(similar) == 0 {
		f.OK("names", "", "no similar names among %s", phrase.Count(len(names), "tree"))
	}
}

// doctorHTTPClient returns an HTTP client that accepts a node's certificate for the node's own
// address or for any endpoint's host name, as is common behind a load balancer.
func doctorHTTPClient(config *tls.Config, endpoints []string) *http.Client {
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	var names []string
	for _, e := range endpoints {
		if u, err := url.Parse(e); err == nil && u.Hostname() != "" {
			names = append(names, u.Hostname())
		}
	}
	var dialer redial.Dialer
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		var first error
		for _, name := range append([]string{host}, names...) {
			named := config.Clone()
			named.ServerName = name
			conn, err := dialer.DialTLS(ctx, named, network, address)
			if err == nil {
				return conn, nil
			}
			if first == nil {
				first = err
			}
			if _, ok := errors.AsType[x509.HostnameError](err); !ok {
				break
			}
		}
		return nil, first
	}
	return &http.Client{
		Transport:     &http.Transport{DialContext: dialer.DialContext, DialTLSContext: dial, Proxy: http.ProxyFromEnvironment, TLSClientConfig: config},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
