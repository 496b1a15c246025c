package reload

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
)

var errOtherLogin = errors.New("the stored login is for another user or cluster")

// interval is how long a value read from a file is cached.
const interval = time.Second

// Value returns a function that calls read at most once per interval, so that
// long-running commands such as the agent pick up rotated certificates and tokens. If read fails,
// for example on a half-written file, the last good value is returned.
func Value[T any](first T, read func() (T, error)) func() (T, error) {
	var mu sync.Mutex
	current, lastRead := first, time.Now()
	return func() (T, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(lastRead) >= interval {
			if next, err := read(); err == nil {
				current = next
			}
			lastRead = time.Now()
		}
		return current, nil
	}
}

// LoginToken returns the stored login's token, and follows a login that replaces it. It ignores a
// login as another user or to another cluster, whose token would be useless here or must not be sent here.
func LoginToken(first login.Login) client.TokenSource {
	current := Value(first.Token, func() (string, error) {
		all, _ := login.LoadAll() // an unreadable login is not followed
		for _, next := range all {
			// Without a CA of its own, a token may go only to the endpoints of its login.
			allKnown := !slices.ContainsFunc(first.Endpoints, func(e string) bool { return !slices.Contains(next.Endpoints, e) })
			if next.User == first.User && next.SameCluster(first) && (next.CA != "" || allKnown) {
				return next.Token, nil
			}
		}
		return "", errOtherLogin
	})
	return func(context.Context) (string, error) { return current() }
}
