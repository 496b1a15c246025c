package client

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// An endpoint that failed is tried last during a cooldown, which doubles with
	// each failure. A discovered address may never be reachable from this client,
	// so its cooldown can grow longer.
	minCooldown           = time.Second
	maxCooldown           = 15 * time.Second
	maxDiscoveredCooldown = 5 * time.Minute
	// maxDiscovered limits the leaders that are kept although no list of members has them.
	maxDiscovered = 16
)

// endpoint is the address of a node, or of a proxy in front of nodes.
type endpoint struct {
	url        string // scheme, host and path prefix, without a trailing slash
	discovered bool
	// ignoresMembers is set for a call with WithEndpoint, unless it keeps the cache current.
	ignoresMembers bool
	// cluster is set if the address comes from a list of members. No other cluster may serve requests there.
	cluster   string
	probing   throttle
	pool      *connPool
	batcher   batcher
	successes stallDetector

	// Guarded by endpoints.mu.
	failures      int
	cooldownUntil time.Time
	responded     bool // since the last failure
	// standby is set for a member that may be unreachable from here, as behind a load balancer. Calls never wait for it.
	standby bool
}

// endpoints chooses the endpoint for each attempt. It is safe for concurrent use.
type endpoints struct {
	newPool   func() *connPool
	otherPool *connPool // for addresses from WithEndpoint that are not in all

	cacheDir string // set by WithMemberCache, or empty
	cache    memberfile.Writer
	merging  throttle
	skipped  atomic.Pointer[endpoint] // for Client.probeSkipped

	mu             sync.Mutex
	all            []*endpoint // configured ones first, then discovered ones
	current        *endpoint
	configuredURLs []string // never modified in place
	members        membership
}

// parseEndpoint normalizes an endpoint in one of the forms that New accepts.
func parseEndpoint(s, scheme string) (string, *Error) {
	bad := func(format string, args ...any) (string, *Error) {
		e := errorf(wire.CodeInvalid, "endpoint", format, args...)
		return "", e
	}
	if !strings.Contains(s, "://") {
		host, port, err := net.SplitHostPort(s)
		if err != nil || host == "" || port == "" || strings.ContainsAny(s, "/@?#") {
			return bad("endpoint is neither host:port nor a URL with http:// or https://")
		}
		s = scheme + "://" + s
	}
	// The string may contain a password, so errors do not repeat it.
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return bad("endpoint is not a URL")
	case u.Scheme != "http" && u.Scheme != "https":
		return bad("endpoint has the scheme %q; it must be http or https", u.Scheme)
	case u.Hostname() == "":
		return bad("endpoint has no host")
	case u.User != nil:
		return bad("endpoint must not contain a user name or password")
	case u.RawQuery != "" || u.ForceQuery || u.Fragment != "":
		return bad("endpoint must not have a query or fragment")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + strings.TrimRight(u.EscapedPath(), "/"), nil
}

func newEndpoints(urls []string, newPool func() *connPool) *endpoints {
	s := &endpoints{newPool: newPool, otherPool: newPool()}
	s.configure(urls)
	return s
}

// configure replaces all endpoints with urls, which must be distinct and not empty. Endpoints that stay keep their
// connections. The members stay on standby, because they may be newer than urls.
func (s *endpoints) configure(urls []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*endpoint, len(urls))
	for i, u := range urls {
		all[i] = s.lookup(u)
		if all[i] == nil || all[i].discovered {
			all[i] = &endpoint{url: u, pool: s.newPool()}
		}
	}
	s.all, s.current = all, all[0]
	s.configuredURLs = urls
	s.members.discarded = false
	s.addMembers(s.members.urls)
}

// lookup returns the endpoint with the given URL, or nil. The caller holds s.mu.
func (s *endpoints) lookup(u string) *endpoint {
	if i := slices.IndexFunc(s.all, func(e *endpoint) bool { return e.url == u }); i >= 0 {
		return s.all[i]
	}
	return nil
}

// configured returns the URLs that were not discovered. The caller must not modify them.
func (s *endpoints) configured() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.configuredURLs
}

// pin returns an endpoint for one call with WithEndpoint. The call's results do
// not affect which endpoint other calls prefer.
func (s *endpoints) pin(u string) *endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.lookup(u); e != nil {
		return &endpoint{url: u, ignoresMembers: s.cacheDir == "", cluster: e.cluster, pool: e.pool}
	}
	return &endpoint{url: u, ignoresMembers: true, pool: s.otherPool}
}

func (s *endpoints) closeIdleConnections() {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	s.otherPool.client.Load().CloseIdleConnections()
	for _, e := range all {
		e.pool.client.Load().CloseIdleConnections()
	}
}

// pick returns the best endpoint that is not in tried, or nil if there is none.
// Starting at the current endpoint, it prefers the first of the lowest rank without
// a cooldown, and then the one whose cooldown ends first.
func (s *endpoints) pick(tried []*endpoint, now time.Time) *endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	var best, soonest *endpoint
	at := slices.Index(s.all, s.current)
	for i := range s.all {
		e := s.all[(at+i)%len(s.all)]
		switch {
		case e.standby, slices.Contains(tried, e):
		case !e.cooldownUntil.After(now):
			if best == nil || s.rank(e) < s.rank(best) {
				best = e
			}
		case soonest == nil || e.cooldownUntil.Before(soonest.cooldownUntil):
			soonest = e
		}
	}
	return cmp.Or(best, soonest)
}

// rank orders endpoints by how likely they are to respond. The caller holds s.mu.
func (s *endpoints) rank(e *endpoint) int {
	untriedStart := e == s.current && e.failures == 0
	switch {
	case len(s.members.urls) == 0, e.responded, untriedStart:
		return 0
	case !s.isMember(e):
		return 2
	case e == s.current:
		return 0
	}
	return 1
}

// markHealthy records a response from e that named leader. It returns the leader's
// endpoint if that differs from e and has no cooldown.
func (s *endpoints) markHealthy(e *endpoint, leader string, now time.Time) *endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.failures, e.cooldownUntil = 0, time.Time{}
	e.responded = true
	if !slices.Contains(s.all, e) { // pinned by WithEndpoint, or evicted
		return nil
	}
	s.current = e
	l := e
	if leader != e.url {
		l = s.discover(e, leader)
	}
	if l == nil || l == e || l.cooldownUntil.After(now) {
		return nil
	}
	s.current, l.standby = l, false
	return l
}

// markFailed starts or extends the cooldown of e.
func (s *endpoints) markFailed(e *endpoint, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := maxCooldown
	if e.discovered {
		limit = maxDiscoveredCooldown
	}
	e.cooldownUntil = now.Add(min(minCooldown<<min(e.failures, 16), limit))
	e.failures++
	e.responded = false
}

// discover returns the endpoint for the leader URL that source reported, and adds
// it if it is new. It returns nil if the URL is invalid, or if its scheme differs
// from that of source, which could downgrade TLS to plain text.
func (s *endpoints) discover(source *endpoint, leader string) *endpoint {
	if leader == "" {
		return nil
	}
	scheme, _, _ := strings.Cut(source.url, "://")
	u, err := parseEndpoint(leader, scheme)
	if err != nil || !strings.HasPrefix(u, scheme+"://") {
		return nil
	}
	if e := s.lookup(u); e != nil {
		return e
	}
	if len(s.all) >= len(s.configuredURLs)+len(s.members.urls)+maxDiscovered {
		oldest := slices.IndexFunc(s.all, func(e *endpoint) bool { return e.discovered && e != s.current && !s.isMember(e) })
		s.all = slices.Delete(s.all, oldest, oldest+1)
	}
	s.members.version = "" // the next list removes the address again, if it is that of a former member
	e := &endpoint{url: u, discovered: true, pool: s.newPool()}
	s.all = append(s.all, e)
	return e
}

// urls returns the endpoint URLs, the current one first.
func (s *endpoints) urls() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := []string{s.current.url}
	for _, e := range s.all {
		if e != s.current && !e.standby {
			list = append(list, e.url)
		}
	}
	return list
}

func (s *endpoints) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}
