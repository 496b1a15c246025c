package forwarded

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
)

// Proxies is an immutable set of trusted proxies. The zero value is empty.
type Proxies struct{ trusted []netip.Prefix }

// Trust parses addresses and prefixes, such as 10.0.0.7 and fd00:1::/64. The error
// names the first invalid entry.
func Trust(list ...string) (Proxies, error) {
	var p Proxies
	for _, s := range list {
		s = strings.TrimSpace(s)
		if addr, err := netip.ParseAddr(s); err == nil {
			addr = addr.Unmap().WithZone("")
			p.trusted = append(p.trusted, netip.PrefixFrom(addr, addr.BitLen()))
			continue
		}
		prefix, err := netip.ParsePrefix(s)
		switch {
		case err != nil:
			return Proxies{}, fmt.Errorf("%q is neither an address nor a prefix such as 10.0.0.0/24", s)
		case prefix != prefix.Masked():
			return Proxies{}, fmt.Errorf("%q is neither a network nor a single address: write %s for the network, or %s for the address", s, prefix.Masked(), prefix.Addr())
		}
		p.trusted = append(p.trusted, prefix)
	}
	return p, nil
}

// Trusts reports whether addr belongs to a trusted proxy.
func (p Proxies) Trusts(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	for _, prefix := range p.trusted {
		if prefix.Contains(addr) {
			return true
		}
	}
	return false
}

// Client returns the request as its client sent it. That is r itself, unless a
// trusted proxy forwarded r.
func (p Proxies) Client(r *http.Request) *http.Request {
	if len(p.trusted) == 0 {
		return r
	}
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !p.Trusts(peer.Addr()) {
		return r
	}
	client, u := p.resolve(peer, r)
	r = r.WithContext(withClientURL(r.Context(), u))
	r.RemoteAddr = client.String()
	if u.host != "" {
		r.Host = u.host
	}
	return r
}

// resolve returns the client's address and the URL at which it reached the first
// proxy.
func (p Proxies) resolve(peer netip.AddrPort, r *http.Request) (netip.AddrPort, clientURL) {
	elements, xffHops := forwardedElements(r.Header["Forwarded"]), headerList(r.Header, "X-Forwarded-For")
	hops := make([]string, len(elements))
	for i, e := range elements {
		hops[i] = e["for"]
	}
	client, forwardedDepth := p.firstUntrusted(peer, hops)
	xffClient, depth := p.firstUntrusted(peer, xffHops)
	switch {
	case len(hops) == 0 || hops[len(hops)-1] == "": // Forwarded names no client
		client = xffClient
	case len(xffHops) > 0 && xffClient.Addr() != client.Addr():
		client = peer
	}
	u := clientURL{
		scheme: nthFromRight(headerList(r.Header, "X-Forwarded-Proto"), depth), prefix: nthFromRight(headerList(r.Header, "X-Forwarded-Prefix"), depth),
		host: withPort(nthFromRight(headerList(r.Header, "X-Forwarded-Host"), depth), nthFromRight(headerList(r.Header, "X-Forwarded-Port"), depth)),
	}
	if len(elements) > 0 {
		e := elements[len(elements)-1-forwardedDepth]
		if e["proto"] != "" {
			u.scheme = e["proto"]
		}
		if e["host"] != "" {
			u.host = e["host"]
		}
	}
	return client, u.sanitized(r)
}

// firstUntrusted follows the hops from right to left and returns the first address
// that is not trusted. depth is that hop's distance from the right.
func (p Proxies) firstUntrusted(peer netip.AddrPort, hops []string) (client netip.AddrPort, depth int) {
	client = peer
	for i := len(hops) - 1; i >= 0 && p.Trusts(client.Addr()); i-- {
		depth = len(hops) - 1 - i
		next, ok := parseNode(hops[i])
		if !ok {
			break // obfuscated: the proxy that wrote this hop is the last known address
		}
		client = next
	}
	return client, depth
}
