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

// way is how a client reached the first proxy.
type way struct{ scheme, host, prefix string }

type wayKey struct{}

func withWay(ctx context.Context, w way) context.Context { return context.WithValue(ctx, wayKey{}, w) }

// ByProxy reports whether a trusted proxy passed the request on. Its client may not
// reach the addresses that nodes know each other by.
func ByProxy(r *http.Request) bool {
	_, ok := r.Context().Value(wayKey{}).(way)
	return ok
}

// Scheme is http or https: what the client speaks.
func Scheme(r *http.Request) string {
	if w, ok := r.Context().Value(wayKey{}).(way); ok && w.scheme != "" {
		return w.scheme
	}
	if r.TLS != nil {
		return schemeHTTPS
	}
	return schemeHTTP
}

// Prefix is what the client has before the request's path, because a proxy took it
// away: empty, or a path without a slash at its end.
func Prefix(r *http.Request) string {
	w, _ := r.Context().Value(wayKey{}).(way)
	return w.prefix
}

// checked leaves out what can't be part of a link.
func (w way) checked(r *http.Request) way {
	if w.scheme = strings.ToLower(w.scheme); w.scheme != schemeHTTP && w.scheme != schemeHTTPS {
		w.scheme = ""
	}
	if !isHost(w.host) {
		w.host = ""
	}
	w.prefix = strings.TrimRight(w.prefix, "/")
	if !strings.HasPrefix(w.prefix, "/") || strings.HasPrefix(w.prefix, "//") || (&url.URL{Path: w.prefix}).EscapedPath() != w.prefix {
		w.prefix = ""
	}
	if below, ok := strings.CutPrefix(r.URL.Path, w.prefix); ok && (below == "" || below[0] == '/') {
		w.prefix = "" // the proxy names it, and has left it in the path
	}
	return w
}

var hostName = lazyregexp.New(`^(?:[A-Za-z0-9._-]+|\[([0-9A-Fa-f:.]+)\])(?::[0-9]{1,5})?$`)

// isHost tells what can stand in a link: a name or an address, with a port or without.
func isHost(text string) bool {
	parts := hostName.FindStringSubmatch(text)
	if parts == nil || parts[1] == "" {
		return parts != nil
	}
	addr, err := netip.ParseAddr(parts[1])
	return err == nil && addr.Is6()
}

// withPort adds the port to a host that has none. The usual ports of http and https
// need not be told: a client compares hosts as text.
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
