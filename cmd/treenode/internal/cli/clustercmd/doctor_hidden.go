package clustercmd

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// How crypto/tls begins to say that a certificate is not taken, and that the other side
// speaks something else.
var (
	notVerified = (&tls.CertificateVerificationError{Err: errors.New("")}).Error()
	notTLS      = "first record does not look like a TLS handshake"
)

// hidden tells a node that does not answer from one that something hides: a certificate that
// is not taken, or a proxy. Empty for neither.
func hidden(err error, endpoints ...string) (found, fix string) {
	if err == nil {
		return "", ""
	}
	if found, fix := refusedToken(err); found != "" {
		return found, fix
	}
	// The client tells the last attempt's error as text.
	_, certificate, refused := strings.Cut(err.Error(), notVerified)
	switch {
	case refused:
		certificate, _, _ = strings.Cut(certificate, " from http")
		certificate, _, _ = strings.Cut(certificate, "; then ")
		if strings.Contains(certificate, "has expired") {
			return "the certificate is not taken: " + certificate,
				"a node, or what stands before it, runs there; renew its certificate (see docs/certificates.md, \"Renew a certificate\"), or set this machine's clock"
		}
		return "the certificate is not taken: " + certificate,
			"a node, or what stands before it, runs there; give --cacert with the CA of its certificate, or make one that names the address (treenode cert)"
	case strings.Contains(err.Error(), "This port speaks HTTPS"):
		return "what answers speaks TLS", "a node runs there; give --cacert with the CA of its certificate, or ask it at https://"
	case strings.Contains(err.Error(), notTLS):
		return "what answers does not speak TLS", "a node, or what stands before it, runs there; ask it at http://, or give it a certificate"
	}
	for _, e := range endpoints {
		u, bad := url.Parse(e)
		if bad != nil || u.Host == "" {
			continue
		}
		if proxy, bad := http.ProxyFromEnvironment(&http.Request{URL: u}); bad == nil && proxy != nil {
			return "the proxy " + proxy.Redacted() + " stands before " + u.Host + ": " + err.Error(),
				"the node may run: set NO_PROXY=" + u.Hostname() + ", and ask again"
		}
	}
	return "", ""
}
