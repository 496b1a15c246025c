package client

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/treenode/treenode/internal/jitter"
	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	// maxSaveWait is how long a call that has learned something waits for the cache. That is enough for a local
	// disk, so a program may exit without Close.
	maxSaveWait = 10 * time.Millisecond
	// maxLoadWait is how long New waits for the cache. Without the saved ID, any cluster could serve the first request.
	maxLoadWait = 2 * time.Second
	// maxProbeWait is how long Close waits for a probe that has a connection.
	maxProbeWait = 50 * time.Millisecond
	// idleCheckInterval is how long a client must be without responses before it asks for the members. That
	// response counts too, so it asks at every second check. A script can replace three nodes in less than a minute.
	idleCheckInterval = 2500 * time.Millisecond
	// After a check has failed, the interval doubles between these limits, less a jitter.
	minIdleBackoff = 10 * time.Second
	maxIdleBackoff = time.Minute
)

// learnMembers updates the endpoints from a response of e that acceptCluster has accepted.
func (c *Client) learnMembers(e *endpoint, res *result) {
	list := res.members
	if res.leader == "" { // a proxy hides the leader so that clients don't bypass it
		list = ""
	}
	served := res.status/100 == 2 || list != ""
	if !served || e.ignoresMembers || res.cluster == "" || (e.cluster != "" && e.cluster != res.cluster) {
		return
	}
	if id := c.expectedCluster(e); id != "" && id != res.cluster { // a watch from before a restore, or request.anyCluster
		return
	}
	if c.endpoints.learn(e, res.cluster, list) {
		c.endpoints.cache.Wait(maxSaveWait)
	}
	if !c.idle.active.Load() {
		c.idle.active.Store(true)
	}
	// The caller's HTTP client may need the context of a call, for example for credentials.
	if list != "" && c.customHTTP == nil {
		c.idle.start(c)
	}
}

// findMembers looks for further endpoints in the background, after an attempt has failed or is slow.
func (c *Client) findMembers() {
	s := c.endpoints
	probeAll := func() {
		for _, e := range s.standbys() {
			e.probing.run(func() { c.probe(context.Background(), e) })
		}
	}
	probeAll()
	if s.cacheDir != "" {
		s.merging.run(func() {
			saved := memberfile.Read(memberfile.Path(s.cacheDir, s.configured())) // blocks if the file server hangs
			s.merge(saved.Cluster, saved.Members)
			c.mergeMemberSource()
			probeAll()
		})
	}
}

// mergeMemberSource implements WithMemberSource.
func (c *Client) mergeMemberSource() {
	if c.memberSource != nil {
		c.endpoints.merge(c.memberSource(c.endpoints.savedCluster()))
	}
}

// probeSkipped checks once, in the background, whether the endpoint that the cache reports as failing is back.
func (c *Client) probeSkipped() {
	e := c.endpoints.skipped.Load()
	if e == nil || !c.endpoints.skipped.CompareAndSwap(e, nil) {
		return
	}
	go func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		trace := &httptrace.ClientTrace{ConnectDone: func(_, _ string, err error) {
			if err == nil {
				c.connectedProbe.Store(&ctx)
			}
		}}
		c.probe(httptrace.WithClientTrace(ctx, trace), e)
	}()
}

// finishProbes lets a short program learn what responds at a skipped endpoint. It does not wait for a machine that is off.
func (c *Client) finishProbes() {
	if ctx := c.connectedProbe.Swap(nil); ctx != nil {
		sleep.For(*ctx, maxProbeWait)
	}
	c.survey.wait(context.Background())
}

// readiness asks whether the node at e is ready, and to which cluster it belongs. It sends no token.
func (c *Client) readiness(ctx context.Context, e *endpoint) result {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	r := &request{method: http.MethodGet, path: "/readyz", anyCluster: true}
	return c.roundTrip(ctx, &attempt{endpoint: e}, r, "", c.serverTimeout(ctx))
}

// probe lets calls use e if its node is ready.
func (c *Client) probe(ctx context.Context, e *endpoint) {
	res := c.readiness(ctx, e)
	if res.status == http.StatusOK && res.cluster != "" {
		c.endpoints.markReachable(e, res.cluster)
		c.stayOrFollow(ctx, e, res.cluster, false) // only the first call probes a configured endpoint
	}
}

// throttle runs one function at a time in the background, with a pause after each.
type throttle struct{ busy atomic.Bool }

// run starts f, or does nothing if it is too early.
func (t *throttle) run(f func()) {
	if t.busy.CompareAndSwap(false, true) {
		go func() {
			f()
			time.AfterFunc(minCooldown, func() { t.busy.Store(false) })
		}()
	}
}

// idleCheck keeps the members current while the program makes no calls.
type idleCheck struct {
	active  atomic.Bool  // a response has arrived since the last check
	watches atomic.Int32 // open ones, which bring the members too
	// tokenContext has the values of the first call that used the TokenSource, which may depend on them.
	tokenContext atomic.Pointer[context.Context]

	mu      sync.Mutex
	timer   *time.Timer   // nil while stopped
	backoff time.Duration // 0 unless the last check has failed
}

func (i *idleCheck) start(c *Client) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.timer != nil {
		return
	}
	ref := weak.Make(c) // a client that is dropped without Close must not live on
	i.timer = time.AfterFunc(idleCheckInterval, func() {
		if c := ref.Value(); c != nil {
			c.checkIdle()
		}
	})
}

// checkIdle sends a request if the client has been idle, and schedules the next check. A client with holds is never
// idle, because its renewals bring the members.
func (c *Client) checkIdle() {
	var err error
	if !c.idle.active.Swap(false) && c.idle.watches.Load() == 0 && !c.renewer.hasHolds() {
		err = c.requestMembers()
	}
	if IsRejected(err) { // a revoked token must not use up the limit on wrong ones
		c.stopIdleCheck()
	}
	c.idle.mu.Lock()
	defer c.idle.mu.Unlock()
	switch {
	case c.idle.timer == nil:
	case err == nil:
		c.idle.backoff = 0
		c.idle.timer.Reset(idleCheckInterval)
	default:
		c.idle.backoff = min(max(2*c.idle.backoff, minIdleBackoff), maxIdleBackoff)
		c.idle.timer.Reset(jitter.Shorten(c.idle.backoff))
	}
}

// requestMembers sends a request only for the header of its response. It tries each endpoint at most once.
func (c *Client) requestMembers() (err error) {
	r := request{effect: repeatable, method: http.MethodGet, path: path("whoami")}
	if ctx := c.idle.tokenContext.Load(); ctx != nil {
		r.token, err = c.currentToken(*ctx)
		if err != nil || r.token == "" {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.attemptTimeout)
	defer cancel()
	return c.send(withFailedPass(ctx, func(error) { cancel() }), r, nil)
}

// stopIdleCheck stops the checks until the next response, which brings the list of members again.
func (c *Client) stopIdleCheck() {
	c.endpoints.mu.Lock()
	c.endpoints.members.version = ""
	c.endpoints.mu.Unlock()
	c.idle.mu.Lock()
	defer c.idle.mu.Unlock()
	if c.idle.timer != nil {
		c.idle.timer.Stop()
		c.idle.timer = nil
	}
}
