package portprobe

import (
	"context"
	"errors"
	"net"
)

// Check listens at the TCP address addr, and returns the error of that attempt. If it returns nil, the port is free again.
func Check(ctx context.Context, addr string) error {
	l, err := listen(ctx, addr)
	if err != nil {
		return err
	}
	return release(l)
}

// listen avoids Multipath TCP, which is Go's default, because release relies on how ordinary TCP handles a shutdown.
func listen(ctx context.Context, addr string) (*net.TCPListener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	l, err := config.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil //nolint:errcheck // the network is "tcp"
}

// release closes l, and frees its port at once. Close alone does not: between fork and exec, a child that another
// goroutine starts has a copy of the socket, which goes on listening. A shutdown applies to all copies.
func release(l *net.TCPListener) error {
	err := shutDown(l)
	return errors.Join(err, l.Close())
}
