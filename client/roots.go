package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// WithRootCAs is like WithTLSSource, but sets only the trusted CAs. A nil source or pool sets none, so that
// those of the system, or of the client given to WithHTTPClient, apply.
//
// With WithHTTPClient, a copy of that client's *http.Transport gets the first pool, unless the transport has RootCAs
// or a TLS dialer of its own. A transport of another type can't take a pool, so New fails.
func WithRootCAs(source func() *x509.CertPool) Option {
	return func(c *Client) *Error {
		err := WithTLSSource(func() (*tls.Config, error) {
			config := &tls.Config{MinVersion: tls.VersionTLS12}
			if source != nil {
				config.RootCAs = source()
			}
			return config, nil
		})(c)
		c.rootsOnly = c.tls
		return err
	}
}

// addRootCAsToHTTPClient combines WithRootCAs and WithHTTPClient. It does not modify the caller's client.
func (c *Client) addRootCAsToHTTPClient() *Error {
	if c.tls != c.rootsOnly {
		return errorf(wire.CodeInvalid, "tls", "a TLS configuration can't be combined with a custom HTTP client; configure TLS in the HTTP client")
	}
	if c.tls.RootCAs == nil {
		return nil
	}
	transport, ok := cmp.Or(c.customHTTP.Transport, http.DefaultTransport).(*http.Transport)
	if !ok {
		return errorf(wire.CodeInvalid, "tls", "the cluster's CA can be added only to an *http.Transport; make your transport trust the CA, and also pass client.WithRootCAs(nil)")
	}
	transport = transport.Clone()
	config := cmp.Or(transport.TLSClientConfig, c.tls.Clone())
	if transport.TLSClientConfig != nil && config.RootCAs != nil {
		return nil
	}
	config.RootCAs = c.tls.RootCAs
	transport.TLSClientConfig = config
	if slices.Contains(config.NextProtos, "h2") { // a clone may offer HTTP/2 without having enabled it
		transport.ForceAttemptHTTP2 = true
	}
	c.customHTTP = new(*c.customHTTP)
	c.customHTTP.Transport = transport
	return nil
}
