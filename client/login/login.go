package login

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/redact"
)

// Login identifies a cluster and one of its users.
type Login struct {
	// Endpoints are the nodes' API addresses, as URLs or as host:port for https.
	Endpoints []string `json:"endpoints"`
	// CA holds the PEM certificates that the nodes' certificates must chain to. If it
	// is empty, the system's CAs are trusted.
	CA string `json:"ca,omitempty"`
	// User is the name that the token was issued for. It is for display only.
	User string `json:"user,omitempty"`
	// Token is the user's secret.
	Token string `json:"token"`
}

// String describes the login without its token.
func (l Login) String() string { return l.User + " at " + strings.Join(l.Endpoints, ",") }

// NewClient returns a client for the stored login. If there is none, the error is
// [ErrNotLoggedIn]. It fails if TREENODE_ENDPOINTS names another cluster, as it does under
// "treenode dev". [Connect] follows that variable.
//
// As the commands do, the client follows a new token and new endpoints of that login: see
// [Login.Successor]. It shares the members' addresses with them: see [client.WithMemberCache].
// If those fail, it tries the addresses that this machine's agent has for the same cluster.
// It prints no warning if another cluster responds at an endpoint: see [client.WithOtherClusterReport].
func NewClient(options ...client.Option) (*client.Client, error) {
	return newStoredClient(true, options)
}

// NewClient returns a client that trusts the login's CA and sends its token. The options
// are applied after those of the login.
func (l Login) NewClient(options ...client.Option) (*client.Client, error) {
	config, err := l.TLSConfig()
	if err != nil {
		return nil, err
	}
	return newTLSClient(l.Endpoints, client.WithTLS(config), append([]client.Option{client.WithToken(l.Token)}, options...))
}

// newTLSClient returns a client with the option trust, unless an HTTP client among the options replaces it.
func newTLSClient(endpoints []string, trust client.Option, options []client.Option) (*client.Client, error) {
	c, err := client.New(endpoints, append([]client.Option{trust}, options...)...)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Field == "tls" {
		return client.New(withHTTPS(endpoints), options...)
	}
	return c, err
}

// withHTTPS adds the scheme https to the endpoints that have none.
func withHTTPS(endpoints []string) []string {
	urls := slices.Clone(endpoints)
	for i, e := range urls {
		if !strings.Contains(e, "://") {
			urls[i] = "https://" + e
		}
	}
	return urls
}

// TLSConfig returns a configuration that trusts the login's CA and no other.
func (l Login) TLSConfig() (*tls.Config, error) {
	cas, err := l.certificates()
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(cas) > 0 {
		config.RootCAs = x509.NewCertPool()
		for _, ca := range cas {
			config.RootCAs.AddCert(ca)
		}
	}
	return config, nil
}

// certificates parses l.CA. It skips other PEM blocks, so that a key in the same file
// never ends up in a line.
func (l Login) certificates() ([]*x509.Certificate, error) {
	var cas []*x509.Certificate
	for block, rest := pem.Decode([]byte(l.CA)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != pemCertificate {
			continue
		}
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("ca: %w", err)
		}
		cas = append(cas, ca)
	}
	if len(cas) == 0 && l.CA != "" {
		return nil, errors.New("ca: no PEM certificate was found")
	}
	return cas, nil
}

const pemCertificate = "CERTIFICATE"

// check returns an error that names the first invalid field.
func (l Login) check() error {
	if len(l.Endpoints) == 0 {
		return errors.New("endpoints: at least one is needed")
	}
	for _, e := range l.Endpoints {
		if !isWord(e) || strings.Contains(e, ",") {
			return fmt.Errorf("endpoints: %q is not an address", redact.URL(e))
		}
	}
	if strings.ContainsFunc(l.User, unicode.IsControl) {
		return fmt.Errorf("user: %q has a control character", l.User)
	}
	if !isWord(l.Token) {
		return errors.New("token: must not be empty or contain invalid characters")
	}
	_, err := l.certificates()
	return err
}

// isWord reports whether s is printable ASCII without spaces, and not empty.
func isWord(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}
