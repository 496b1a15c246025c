package client

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha512"
	"sync"

	"github.com/treenode/treenode/transport/wire"
)

// WithNewToken makes AddUser, IssueToken, IssueAgentToken or MakeJoinToken store the given token instead
// of a random one. These methods return their token also with an error of kind unknown. Pass it here, and
// the error's ID to WithRequestID, to repeat the write from any process. An empty token restores the default.
//
// The request ID alone is enough on the same Client, and on another one of the same process that has
// always had the same token. Never pass a token that was chosen by hand, or has been revoked.
func WithNewToken(ctx context.Context, token string) context.Context {
	return with(ctx, func(s *settings) { s.newToken = token })
}

// errBadNewToken does not quote the token, which is a secret.
func errBadNewToken() error {
	return errorf(wire.CodeInvalid, "new_token", "the token given to WithNewToken has the wrong format for this method")
}

var processSecretKey = sync.OnceValue(func() string { return rand.Text() + rand.Text() })

// secretFor returns the secret that the write with a request ID stores, so that a repetition is the same
// request. Request IDs appear in logs, and the caller's token may be replaced because it was stolen. So
// the secret also depends on a random key that never leaves the process. Clients share that key only if
// they are known to be the same caller.
func (c *Client) secretFor(ctx context.Context, requestID string) []byte {
	c.secretKeyOnce.Do(func() { // the key must outlast a change of the token
		caller, err := c.currentToken(ctx)
		if err != nil || caller == "" {
			caller = rand.Text()
		}
		c.secretKey = processSecretKey() + caller
	})
	mac := hmac.New(sha512.New, []byte(c.secretKey))
	mac.Write([]byte(requestID))
	return mac.Sum(nil)
}
