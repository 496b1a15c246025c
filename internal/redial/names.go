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
	addrs    []netip.Addr // never modified
	failedAt time.Time    // when LookUp last failed
}

// LookUp updates the remembered addresses of a host without connecting to it. It returns them, or nil if the look-up
// fails or has just failed. The caller must not modify them.
func (d *Dialer) LookUp(ctx context.Context, host string) []netip.Addr {
	if time.Since(d.recordOf(host).failedAt) < verifyInterval {
		return nil
	}
	found, err := d.resolver().LookupNetIP(ctx, "ip", host)
	if err != nil || len(found) == 0 {
		d.noteFailure(host)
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
func Prepare(ctx context.Context, endpoints ...string) {
	var wg sync.WaitGroup
	for _, e := range endpoints {
		if !strings.Contains(e, "://") {
			e = "//" + e
		}
		if u, err := url.Parse(e); err == nil && !prepared.hasLookedUp(u.Hostname()) {
			wg.Go(func() { prepared.LookUp(ctx, u.Hostname()) })
		}
	}
	wg.Wait()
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

func (d *Dialer) noteFailure(host string) {
	mu.Lock()
	defer mu.Unlock()
	k := key{d.resolver(), host}
	if r, ok := records[k]; ok {
		records[k] = record{addrs: r.addrs, failedAt: time.Now()}
	}
}

func (d *Dialer) remember(host string, addrs []netip.Addr) {
	if _, err := netip.ParseAddr(host); err == nil {
		return // no name
	}
	d.ownNames.Store(host, true)
	mu.Lock()
	defer mu.Unlock()
	if len(records) >= maxNames {
		clear(records)
	}
	records[key{d.resolver(), host}] = record{addrs: addrs}
}
