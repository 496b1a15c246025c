package client

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"
)

// This file decides whether a client with WithMemberCache stays with its saved cluster, or follows another one
// that responds at a configured endpoint. That may be the restored cluster, or only a trial of a restore.
// An endpoint that WithEndpointSource has added counts as the user's choice for as long as the client lives.

const (
	// maxSurveyTime limits the wait for the saved members.
	maxSurveyTime = 2 * time.Second
	// minStayTime is how long a decision to stay holds. A command that has warned that it stays must not end in the
	// other cluster because a later survey was slow. A pinned client follows sooner if a survey fails without a
	// timeout, so that its holds are claimed again soon after a restore.
	minStayTime = defaultTimeout
)

// survey is a round of requests that finds out whether the saved cluster still runs. Concurrent calls share one.
type survey struct {
	mu   sync.Mutex
	done chan struct{} // nil unless a survey runs

	// stayUntil is used only by the running survey.
	stayUntil time.Time
}

// start runs f in the background, unless a survey is running.
func (s *survey) start(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done != nil {
		return
	}
	s.done = make(chan struct{})
	go func() {
		f()
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.done)
		s.done = nil
	}()
}

// wait returns when the running survey, if any, or ctx has ended.
func (s *survey) wait(ctx context.Context) {
	s.mu.Lock()
	done := s.done
	s.mu.Unlock()
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// sendAttempt sends r to the attempt's endpoint. If the endpoint rejects the saved cluster's ID, and the client then
// follows the endpoint's cluster, it sends r again.
func (c *Client) sendAttempt(ctx context.Context, a *attempt, r *request, token string) result {
	e := a.endpoint
	wasPinned, expected := c.PinnedCluster() != "", c.expectedCluster(e)
	res := c.batchOrSend(ctx, a, r, token)
	// Another cluster may have taken over the address. Its rejection of the token does not name it.
	if res.status == http.StatusUnauthorized && res.cluster == "" && (e.cluster != "" || c.endpoints.savedCluster() != "") {
		res.cluster = c.readiness(ctx, e).cluster
	}
	if expected == "" || res.cluster == "" || res.cluster == expected {
		return res
	}
	c.stayOrFollow(ctx, e, res.cluster, wasPinned)
	if wasPinned || res.status/100 != 4 || res.replayed || ctx.Err() != nil {
		return res
	}
	if id := c.expectedCluster(e); id != "" && id != res.cluster {
		return res
	}
	a.responding.Store(false)
	return c.batchOrSend(ctx, a, r, token)
}

// stayOrFollow discards the saved cluster if e is a configured endpoint of another one, unless the saved cluster
// still runs. The decision is made even if ctx ends first, because a renewal may have less time than a survey.
// wasPinned tells whether the client was pinned before it sent the request to e.
func (c *Client) stayOrFollow(ctx context.Context, e *endpoint, found string, wasPinned bool) {
	saved := c.endpoints.savedCluster()
	if saved == "" || saved == found || !slices.Contains(c.endpoints.configured(), e.url) {
		return
	}
	c.survey.start(func() {
		if !slices.Contains(c.firstEndpoints, e.url) { // the user has chosen it since
			c.endpoints.discard(saved)
			return
		}
		staying := time.Now().Before(c.survey.stayUntil)
		if staying && !wasPinned {
			return
		}
		runs, timedOut := c.stillRuns(saved)
		justServed := !wasPinned && c.PinnedCluster() == saved
		switch {
		case runs, timedOut && justServed:
			c.survey.stayUntil = time.Now().Add(minStayTime)
			if c.onOtherCluster != nil {
				c.onOtherCluster(e.url, saved)
			}
		case !timedOut || !staying:
			c.endpoints.discard(saved)
		}
	})
	c.survey.wait(ctx)
}

// stillRuns reports whether most of the saved members respond for the cluster, with or without a leader. One ready node
// is enough: it has a majority, even if the saved members are out of date.
func (c *Client) stillRuns(cluster string) (runs, timedOut bool) {
	ctx, cancel := context.WithTimeout(context.Background(), maxSurveyTime)
	defer cancel()
	c.mergeMemberSource()
	all, members := c.endpoints.withMembers()
	finished := make(chan *attempt, len(all))
	for _, e := range all {
		go func() { finished <- &attempt{endpoint: e, result: c.readiness(ctx, e)} }()
	}
	responding := 0
	for range all {
		a := <-finished
		if a.result.cluster != cluster {
			continue
		}
		c.endpoints.markReachable(a.endpoint, cluster)
		if slices.Contains(members, a.endpoint.url) {
			responding++
		}
		if a.result.status == http.StatusOK || 2*responding > len(members) {
			return true, false
		}
	}
	return false, deadlinePassed(ctx)
}
