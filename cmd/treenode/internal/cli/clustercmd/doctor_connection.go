package clustercmd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"

	"github.com/treenode/treenode/internal/redact"
	"github.com/treenode/treenode/transport/wire"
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
	var reason wire.Reason
	if e, ok := errors.AsType[*wire.Error](err); ok {
		reason, _ = e.Why()
	}
	switch untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); {
	case ok:
		certificate := untrusted.Err.Error()
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](untrusted); ok && invalid.Reason == x509.Expired {
			return "the certificate is not trusted: " + certificate,
				"a node or proxy is running there; renew its certificate (see docs/operating/certificates.md, \"Renew a certificate\"; in a cluster made by init, invite the node again), or correct this machine's clock"
		}
		return "the certificate is not trusted: " + certificate,
			"a node or proxy is running there; pass --cacert with the CA of its certificate, or give it a certificate for this " +
				"address (treenode cert)"
	case reason == wire.ReasonTLSRequired:
		return "the server uses TLS", "a node is running there; pass --cacert with the CA of its certificate, or use https://"
	case errors.As(err, new(tls.RecordHeaderError)), errors.Is(err, http.ErrSchemeMismatch):
		return "the server does not use TLS", "a node or proxy is running there; use http://, or give it a certificate"
	}
	for _, e := range endpoints {
		u, parseErr := url.Parse(e)
		if parseErr != nil || u.Host == "" {
			continue
		}
		if proxy, parseErr := http.ProxyFromEnvironment(&http.Request{URL: u}); parseErr == nil && proxy != nil {
			return "the proxy " + redact.URL(proxy.String()) + " is used for " + u.Host + ": " + err.Error(),
				"the node may be running: set NO_PROXY=" + u.Hostname() + ", and try again"
		}
	}
	return "", ""
}
