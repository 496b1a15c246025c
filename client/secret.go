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
// The request ID alone is enough on the same Client, and on another one of the same process that was
// given the same WithToken. Never pass a token that was chosen by hand, or has been revoked.
func WithNewToken(ctx context.Context, token string) context.Context {
	return with(ctx, func(s *settings) { s.newToken = token })
}

// errBadNewToken does not quote the token, which is a secret.
func errBadNewToken() error {
	return errorf(wire.CodeInvalid, "new_token", "the token given to WithNewToken has the wrong format for this method")
}

func newSecretKey() func() string {
	return sync.OnceValue(func() string { return rand.Text() + rand.Text() })
}

var processSecretKey = newSecretKey()

// secretFor returns the secret that the write with a request ID stores, so that a repetition is the same
// request. Request IDs appear in logs, and the caller's token may be replaced because it was stolen. So
// the secret also depends on a random key that never leaves the process. Clients share that key only if
// they are known to be the same caller.
func (c *Client) secretFor(requestID string) []byte {
	key := c.secretKey()
	if c.staticToken != "" {
		key = processSecretKey() + c.staticToken
	}
	mac := hmac.New(sha512.New, []byte(key))
	mac.Write([]byte(requestID))
	return mac.Sum(nil)
}
