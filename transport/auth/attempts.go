package auth

import (
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"
)

const (
	// maxRemotes is the size of the LRU cache of addresses and networks.
	maxRemotes = 16384
	// maxRecentFailures is how many bad credentials are remembered per address or network.
	maxRecentFailures = 32
	// networkFactor is how many times more attempts an IPv6 /64 gets than a single address.
	networkFactor = 64
)

// Attempts rate-limits failed authentication attempts per remote address. Requests from an address over
// the limit are rejected before their credentials are checked, unless the credentials are already known
// to be valid, since many clients may share an address. Repeating the same bad credentials counts only
// once, because it is not guessing. A nil *Attempts imposes no limit. It is safe for concurrent use.
type Attempts struct {
	limit    rate.Limit
	burst    int
	remotes  *lru.Cache[netip.Prefix, *remote]
	digest   *Digester
	logLimit *rate.Limiter // limits log messages about failures
	now      func() time.Time
}

// remote tracks an address or network that has sent bad credentials.
type remote struct {
	*rate.Limiter

	mu     sync.Mutex
	recent []Digest // recent bad credentials, oldest first
}

// isNew records bad credentials and reports whether they differ from all recent ones.
func (r *remote) isNew(credentials Digest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.recent, credentials)
	if i >= 0 {
		r.recent = slices.Delete(r.recent, i, i+1)
	} else if len(r.recent) == maxRecentFailures {
		r.recent = slices.Delete(r.recent, 0, 1)
	}
	r.recent = append(r.recent, credentials)
	return i < 0
}

// NewAttempts returns a limiter that allows perSecond failed attempts on average, in bursts of up to
// burst.
func NewAttempts(perSecond float64, burst int) *Attempts {
	remotes, err := lru.New[netip.Prefix, *remote](maxRemotes)
	if err != nil { // only for a size below 1
		return nil
	}
	return &Attempts{limit: rate.Limit(perSecond), burst: max(burst, 1), remotes: remotes, digest: NewDigester(), logLimit: rate.NewLimiter(1, 20), now: time.Now}
}

// NewSeparate returns a new Attempts with the same limits and separate counters.
func (a *Attempts) NewSeparate() *Attempts {
	if a == nil {
		return nil
	}
	return NewAttempts(float64(a.limit), a.burst)
}

// sourcePrefixes returns the request's source address and, for IPv6, also its /64 network, since one
// host may control all addresses in it.
func sourcePrefixes(r *http.Request) []netip.Prefix {
	addrPort, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return []netip.Prefix{{}} // requests without an address share one limiter
	}
	addr := addrPort.Addr().Unmap().WithZone("")
	prefixes := []netip.Prefix{netip.PrefixFrom(addr, addr.BitLen())}
	if addr.Is6() {
		prefixes = append(prefixes, netip.PrefixFrom(addr, 64).Masked())
	}
	return prefixes
}

func (a *Attempts) remoteFor(prefix netip.Prefix) *remote {
	if l, ok := a.remotes.Get(prefix); ok {
		return l
	}
	factor := 1
	if prefix.Addr().Is6() && !prefix.IsSingleIP() {
		factor = networkFactor
	}
	l := &remote{Limiter: rate.NewLimiter(a.limit*rate.Limit(factor), a.burst*factor)}
	if old, ok, _ := a.remotes.PeekOrAdd(prefix, l); ok {
		return old
	}
	return l
}

// Begin returns an *Error with status 429 if the request's address has failed too often. Call it before
// checking the credentials.
func (a *Attempts) Begin(r *http.Request) error {
	if a == nil || IsRecheck(r) {
		return nil
	}
	now := a.now()
	for _, prefix := range sourcePrefixes(r) {
		if l, ok := a.remotes.Get(prefix); ok && l.TokensAt(now) < 1 {
			missing := 1 - l.TokensAt(now)
			return &Error{
				Status: http.StatusTooManyRequests, Message: "too many attempts with wrong credentials came from this address",
				RetryAfter: time.Duration(missing / float64(l.Limit()) * float64(time.Second)),
			}
		}
	}
	return nil
}

// Failed records that a request had bad credentials. It reports whether the caller should log the
// failure: at most once per credential, and subject to a rate limit.
func (a *Attempts) Failed(r *http.Request, credentials string) bool {
	if a == nil || IsRecheck(r) {
		return false
	}
	now, key, isNew := a.now(), a.digest.Of(credentials), false
	for _, prefix := range sourcePrefixes(r) {
		if l := a.remoteFor(prefix); l.isNew(key) {
			l.AllowN(now, 1)
			isNew = true
		}
	}
	return isNew && a.logLimit.AllowN(now, 1)
}
