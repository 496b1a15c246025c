package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"time"

	"github.com/treenode/treenode/internal/redial"
)

// lookupInterval is how often a client with holds looks up the names of its endpoints.
const lookupInterval = 15 * time.Second

// keepAddresses keeps the dialer's addresses of all endpoints current until ctx ends. A holder may have reached
// only the leader, whose machine may also be that of the name server. The interval also spans successive holds.
func (c *Client) keepAddresses(ctx context.Context) {
	r := c.renewer
	for c.customHTTP == nil && pause(ctx, max(tickInterval, time.Duration(r.nextLookup.Load())-r.now())) {
		r.nextLookup.Store(int64(r.now() + lookupInterval))
		all, _ := c.endpoints.withMembers()
		for _, e := range all {
			if u, err := url.Parse(e.url); err == nil {
				go c.dialer.LookUp(ctx, u.Hostname())
			}
		}
	}
}

// dialTLS is like tls.Dialer.DialContext, with another dialer. config may be nil.
func dialTLS(ctx context.Context, dialer *redial.Dialer, config *tls.Config, network, addr string) (net.Conn, error) {
	raw, err := dialer.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(addr) // the dial has checked it
	config = cmp.Or(config.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // the handshake may have closed it
		return nil, err
	}
	return conn, nil
}
