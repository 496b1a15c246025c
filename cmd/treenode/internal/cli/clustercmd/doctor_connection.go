package clustercmd

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// The crypto/tls messages for an untrusted certificate and for a peer that does not speak TLS.
var (
	notVerified = (&tls.CertificateVerificationError{Err: errors.New("")}).Error()
	notTLS      = "first record does not look like a TLS handshake"
)

// diagnoseConnection returns a finding and a fix if a node may be running but is unreachable
// because of authentication, TLS or a proxy. Otherwise it returns empty strings.
func diagnoseConnection(err error, endpoints ...string) (found, fix string) {
	if err == nil {
		return "", ""
	}
	if found, fix := diagnoseAuth(err); found != "" {
		return found, fix
	}
	// The client includes the last attempt's error only as text.
	_, certificate, untrusted := strings.Cut(err.Error(), notVerified)
	switch {
	case untrusted:
		certificate, _, _ = strings.Cut(certificate, " from http")
		certificate, _, _ = strings.Cut(certificate, "; then ")
		if strings.Contains(certificate, "has expired") {
			return "the certificate is not trusted: " + certificate,
				"a node or proxy is running there; renew its certificate (see docs/certificates.md, \"Renew a certificate\"; in a cluster made by init, invite the node again), or set this machine's clock"
		}
		return "the certificate is not trusted: " + certificate,
			"a node or proxy is running there; pass --cacert with the CA of its certificate, or create one that names the " +
				"address (treenode cert)"
	case strings.Contains(err.Error(), "This port speaks HTTPS"):
		return "the server uses TLS", "a node is running there; pass --cacert with the CA of its certificate, or use https://"
	case strings.Contains(err.Error(), notTLS):
		return "the server does not use TLS", "a node or proxy is running there; use http://, or give it a certificate"
	}
	for _, e := range endpoints {
		u, parseErr := url.Parse(e)
		if parseErr != nil || u.Host == "" {
			continue
		}
		if proxy, parseErr := http.ProxyFromEnvironment(&http.Request{URL: u}); parseErr == nil && proxy != nil {
			return "the proxy " + proxy.Redacted() + " is used for " + u.Host + ": " + err.Error(),
				"the node may be running: set NO_PROXY=" + u.Hostname() + ", and try again"
		}
	}
	return "", ""
}
