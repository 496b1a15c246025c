package forwarded

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const (
	schemeHTTP  = "http"
	schemeHTTPS = "https"
)

// clientURL holds the parts of the URL at which a client reached the first proxy.
type clientURL struct{ scheme, host, prefix string }

type clientURLKey struct{}

func withClientURL(ctx context.Context, u clientURL) context.Context {
	return context.WithValue(ctx, clientURLKey{}, u)
}

// ByProxy reports whether a trusted proxy forwarded the request. If so, the client
// may be unable to reach the addresses that nodes use for each other.
func ByProxy(r *http.Request) bool {
	_, ok := r.Context().Value(clientURLKey{}).(clientURL)
	return ok
}

// Scheme returns the scheme that the client used: http or https.
func Scheme(r *http.Request) string {
	if u, ok := r.Context().Value(clientURLKey{}).(clientURL); ok && u.scheme != "" {
		return u.scheme
	}
	if r.TLS != nil {
		return schemeHTTPS
	}
	return schemeHTTP
}

// Prefix returns the path prefix that a proxy stripped from the client's URL. It is
// empty or a path without a trailing slash.
func Prefix(r *http.Request) string {
	u, _ := r.Context().Value(clientURLKey{}).(clientURL)
	return u.prefix
}

// sanitized clears the parts that are not valid in a link.
func (u clientURL) sanitized(r *http.Request) clientURL {
	u.scheme = strings.ToLower(u.scheme)
	if u.scheme != schemeHTTP && u.scheme != schemeHTTPS {
		u.scheme = ""
	}
	if !isValidHost(u.host) {
		u.host = ""
	}
	u.prefix = strings.TrimRight(u.prefix, "/")
	if !strings.HasPrefix(u.prefix, "/") || strings.HasPrefix(u.prefix, "//") || (&url.URL{Path: u.prefix}).EscapedPath() != u.prefix {
		u.prefix = ""
	}
	if rest, ok := strings.CutPrefix(r.URL.Path, u.prefix); ok && (rest == "" || rest[0] == '/') {
		u.prefix = "" // the proxy announced the prefix but did not strip it
	}
	return u
}

var hostPattern = lazyregexp.New(`^(?:[A-Za-z0-9._-]+|\[([0-9A-Fa-f:.]+)\])(?::[0-9]{1,5})?$`)

// isValidHost reports whether s is a host name or address, with an optional port,
// that can be used in a link.
func isValidHost(s string) bool {
	parts := hostPattern.FindStringSubmatch(s)
	if parts == nil || parts[1] == "" {
		return parts != nil
	}
	addr, err := netip.ParseAddr(parts[1])
	return err == nil && addr.Is6()
}

// withPort adds the port to a host that has none. It omits the default ports of
// http and https, because clients compare hosts as strings.
func withPort(host, port string) string {
	if host == "" || port == "" || port == "80" || port == "443" {
		return host
	}
	if addr, err := netip.ParseAddr(host); err == nil && addr.Is6() {
		host = "[" + host + "]"
	}
	if _, after, ok := strings.Cut(host[strings.LastIndex(host, "]")+1:], ":"); ok && after != "" {
		return host
	}
	return host + ":" + port
}
