package client

import (
	"context"
	"net/url"
	"time"

	"github.com/treenode/treenode/internal/sleep"
)

// lookupInterval is how often a client with holds looks up the names of its endpoints.
const lookupInterval = 15 * time.Second

// keepAddresses keeps the dialer's addresses of all endpoints current until ctx ends. A holder may have reached
// only the leader, whose machine may also be that of the name server. The interval also spans successive holds.
func (c *Client) keepAddresses(ctx context.Context) {
	r := c.renewer
	for c.customHTTP == nil && sleep.For(ctx, max(tickInterval, time.Duration(r.nextLookup.Load())-r.now())) {
		r.nextLookup.Store(int64(r.now() + lookupInterval))
		all, _ := c.endpoints.withMembers()
		for _, e := range all {
			if u, err := url.Parse(e.url); err == nil {
				go c.dialer.LookUp(ctx, u.Hostname())
			}
		}
	}
}
