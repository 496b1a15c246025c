package client

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

const (
	// maxSaveWait is how long a call that has learned something waits for the cache. That is enough for a local
	// disk, so a program may exit without Close.
	maxSaveWait = 10 * time.Millisecond
	// idleCheckInterval is how long a client must be without responses before it asks for the members. That
	// response counts too, so it asks at every second check. A script can replace three nodes in less than a minute.
	idleCheckInterval = 2500 * time.Millisecond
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
	if pinned := c.PinnedCluster(); pinned != "" && pinned != res.cluster { // a watch from before a restore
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
			e.probing.run(func() { c.probe(e) })
		}
	}
	probeAll()
	if s.cacheDir != "" {
		s.merging.run(func() {
			s.mergeCache()
			probeAll()
		})
	}
}

// probeSkipped checks once, in the background, whether the endpoint that the cache reports as failing is back.
func (c *Client) probeSkipped() {
	if e := c.endpoints.skipped.Load(); e != nil && c.endpoints.skipped.CompareAndSwap(e, nil) {
		go c.probe(e)
	}
}

// readiness asks whether the node at e is ready, and to which cluster it belongs. It sends no token.
func (c *Client) readiness(ctx context.Context, e *endpoint) result {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	r := &request{method: http.MethodGet, path: "/readyz", anyCluster: true}
	return c.roundTrip(ctx, &attempt{endpoint: e}, r, "", c.serverTimeout(ctx))
}

// probe lets calls use e if its node is ready.
func (c *Client) probe(e *endpoint) {
	res := c.readiness(context.Background(), e)
	if res.status == http.StatusOK && res.cluster != "" {
		c.endpoints.markReady(e, res.cluster)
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

	mu    sync.Mutex
	timer *time.Timer // nil while stopped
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

// checkIdle sends a request if the client has been idle, and schedules the next check.
func (c *Client) checkIdle() {
	if !c.idle.active.Swap(false) && c.idle.watches.Load() == 0 {
		if err := c.requestMembers(); IsRejected(err) { // a revoked token must not use up the limit on wrong ones
			c.stopIdleCheck()
		}
	}
	c.idle.mu.Lock()
	defer c.idle.mu.Unlock()
	if c.idle.timer != nil {
		c.idle.timer.Reset(idleCheckInterval)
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
