package client

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

const headerToken = "X-Auth-Token" //nolint:gosec // a header name

var errTokenControlCharacter = errors.New("the token source returned a token with a control character")

// TokenSource returns the token for the next request. It is called for each
// attempt, possibly concurrently, so it should cache a token while it is valid.
// When an idle client asks for the members, ctx has the values of an earlier call.
type TokenSource func(ctx context.Context) (string, error)

// WithToken sends a token with every request. The token is sent only over https
// or to a loopback address; see WithTokenOverHTTP.
func WithToken(token string) Option {
	return func(c *Client) *Error {
		if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return errorf(wire.CodeInvalid, "token", "the token is empty or contains invalid characters")
		}
		c.staticToken, c.tokenSource = token, nil
		return nil
	}
}

// WithTokenSource is like WithToken, for tokens that change.
func WithTokenSource(source TokenSource) Option {
	return func(c *Client) *Error {
		if source == nil {
			return errorf(wire.CodeInvalid, "token", "the token source is nil")
		}
		c.staticToken, c.tokenSource = "", source
		return nil
	}
}

// WithTokenOverHTTP allows sending tokens unencrypted to other machines. Anyone
// on the network path can then read them. So can a machine that has taken over a
// node's address: the client dials a name's last address while the look-up is slow or fails.
func WithTokenOverHTTP() Option {
	return func(c *Client) *Error {
		c.tokenOverHTTP = true
		return nil
	}
}

func (c *Client) hasToken() bool { return c.staticToken != "" || c.tokenSource != nil }

// checkTokenTarget returns an error if the token must not be sent to endpoint.
func (c *Client) checkTokenTarget(endpoint string) *Error {
	if !c.hasToken() || c.tokenOverHTTP || strings.HasPrefix(endpoint, "https://") {
		return nil
	}
	if u, err := url.Parse(endpoint); err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()) {
		return nil
	}
	return errorf(wire.CodeInvalid, "endpoint", "refusing to send the token to %s unencrypted: use https, or explicitly allow tokens over http", endpoint)
}

// tokenFor returns the token for an attempt of r at endpoint, or "" if the client has none.
func (c *Client) tokenFor(ctx context.Context, endpoint string, r *request) (string, error) {
	if err := c.checkTokenTarget(endpoint); err != nil {
		return "", err
	}
	if r.token != "" {
		return r.token, nil
	}
	return c.currentToken(ctx)
}

// stillHasToken reports whether the client is known to have the token that it sent earlier.
func (c *Client) stillHasToken(ctx context.Context, sent string) bool {
	token, err := c.currentToken(ctx)
	return err == nil && token != "" && token == sent
}

func (c *Client) currentToken(ctx context.Context) (string, error) {
	if c.tokenSource == nil {
		return c.staticToken, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.attemptTimeout, errAttemptTimeout)
	defer cancel()
	token, err := c.tokenSource(ctx)
	if err == nil && c.idle.tokenContext.Load() == nil {
		c.idle.tokenContext.Store(new(context.WithoutCancel(ctx)))
	}
	if err == nil && strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return "", errTokenControlCharacter
	}
	return token, err
}
