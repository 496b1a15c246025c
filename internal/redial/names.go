package redial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// All Dialers with the same resolver share their records, so that a short probe can follow a slow look-up.
var (
	mu       sync.Mutex
	records  = map[key]record{}
	prepared Dialer // makes the look-ups of Prepare
)

type key struct {
	resolver *net.Resolver
	host     string
}

// record is what the process knows about a name.
type record struct {
	addrs    []netip.Addr // never modified; nil until a look-up succeeds
	failedAt time.Time    // when LookUp last failed
}

// LookUp updates the remembered addresses of a host without connecting to it. It returns them, or nil if the look-up
// fails or has just failed. The caller must not modify them.
func (d *Dialer) LookUp(ctx context.Context, host string) []netip.Addr {
	if r := d.recordOf(host); r.addrs != nil && time.Since(r.failedAt) < verifyInterval {
		return nil
	}
	d.update(host, func(*record) {}) // see Unresolved
	found, err := d.resolver().LookupNetIP(ctx, "ip", host)
	if err != nil || len(found) == 0 {
		d.update(host, func(r *record) { r.failedAt = time.Now() })
		return nil
	}
	last := d.recordOf(host).addrs
	for i := range found {
		found[i] = found[i].Unmap()
		if slices.Index(last, found[i]) == 0 { // the address of the last connection stays first
			found[0], found[i] = found[i], found[0]
		}
	}
	d.remember(host, found)
	return found
}

// Prepare looks up the names that are new among the endpoints, each a URL or host:port. A caller with a short timeout
// calls it first, so that the timeout measures the endpoint and not the name server. The dial reports any failure.
// Prepare waits for at most prepareTimeout, because other endpoints may need no name server.
func Prepare(ctx context.Context, endpoints ...string) {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, e := range endpoints {
		if host := HostOf(e); host != "" && !prepared.hasLookedUp(host) {
			wg.Go(func() { prepared.LookUp(ctx, host) })
		}
	}
	wg.Wait()
}

// Unresolved reports whether the endpoint, a URL or host:port, has a name whose look-ups are all still running or have
// failed. It lets a caller whose request has timed out distinguish a silent name server from a silent host.
func (d *Dialer) Unresolved(endpoint string) bool {
	mu.Lock()
	defer mu.Unlock()
	r, started := records[key{d.resolver(), HostOf(endpoint)}]
	return started && r.addrs == nil
}

// Resolves reports whether the endpoint's host is an address, has a remembered one, or gets one from a new look-up.
func (d *Dialer) Resolves(ctx context.Context, endpoint string) bool {
	host := HostOf(endpoint)
	return d.recordOf(host).addrs != nil || d.LookUp(ctx, host) != nil
}

// HostOf returns the host of a URL or of host:port, or "" if the endpoint is malformed.
func HostOf(endpoint string) string {
	if !strings.Contains(endpoint, "://") {
		endpoint = "//" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

func (d *Dialer) resolver() *net.Resolver { return cmp.Or(d.Net.Resolver, net.DefaultResolver) }

func (d *Dialer) hasLookedUp(host string) bool {
	_, found := d.ownNames.Load(host)
	return found
}

func (d *Dialer) recordOf(host string) record {
	mu.Lock()
	defer mu.Unlock()
	return records[key{d.resolver(), host}]
}

func (d *Dialer) remember(host string, addrs []netip.Addr) {
	d.update(host, func(r *record) {
		*r = record{addrs: addrs}
		d.ownNames.Store(host, true)
	})
}

// update changes the record of host, and creates it if necessary. An IP address gets no record.
func (d *Dialer) update(host string, change func(*record)) {
	if _, err := netip.ParseAddr(host); err == nil {
		return
	}
	mu.Lock()
	defer mu.Unlock()
	if len(records) >= maxNames {
		clear(records)
	}
	k := key{d.resolver(), host}
	r := records[k]
	change(&r)
	records[k] = r
}
