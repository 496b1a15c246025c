package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"syscall"
)

// obstacleTo names what may have kept req from its node, or returns "". unresolved means that the node's
// name has no address yet, and unanswered that the attempt to connect got no answer.
func obstacleTo(c *http.Client, req *http.Request, unresolved, unanswered bool) string {
	if t, ok := c.Transport.(*http.Transport); ok && t.Proxy != nil {
		if proxy, err := t.Proxy(req); err == nil && proxy != nil {
			return "through the proxy " + proxy.Host + "; to connect directly, add " + req.URL.Hostname() + " to no_proxy"
		}
	}
	if unresolved {
		return "DNS has not resolved the name " + req.URL.Hostname()
	}
	if unanswered {
		return "no connection: the node is down or not responding, or a firewall blocks its port"
	}
	return ""
}

// awaitsLookup reports whether a request has no connection because the name of its endpoint has no address yet.
func (c *Client) awaitsLookup(e *endpoint, tracker *connTracker) bool {
	_, conns, traced := tracker.state()
	return traced && conns == 0 && c.dialer.Unresolved(e.url)
}

// skipUnresolved cancels an attempt that awaits a look-up, as soon as another endpoint has an address. If the name
// server is merely slow, the attempt's own look-up ends first, so the call loses no time.
func (c *Client) skipUnresolved(ctx context.Context, e *endpoint, tracker *connTracker, cancel context.CancelCauseFunc) {
	if !c.awaitsLookup(e, tracker) {
		return
	}
	for _, other := range c.endpoints.urls() {
		go func() {
			if c.dialer.Resolves(ctx, other) && c.awaitsLookup(e, tracker) {
				cancel(errAttemptTimeout)
			}
		}()
	}
}

// isUnanswered reports whether a connection failed as it does if packets are dropped or prohibited.
func isUnanswered(ctx context.Context, err error) bool {
	if errors.As(err, new(*net.DNSError)) {
		return false
	}
	return isTimeout(ctx, err) || errors.Is(err, syscall.EHOSTUNREACH)
}

// withObstacle adds the result's obstacle to a message.
func (res *result) withObstacle(message string) string {
	if res.obstacle == "" {
		return message
	}
	return message + " (" + res.obstacle + ")"
}
