package reload

import (
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/founding"
)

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

// Login returns a function that returns first, or the stored login that has replaced it. It ignores a login as
// another user or to another cluster, whose token would be useless here or must not be sent here.
func Login(first login.Login) func() login.Login {
	last := first // guarded by the lock of Value
	current := Value(first, func() (login.Login, error) {
		all, _ := login.LoadAll() // an unreadable login is not followed
		if i := slices.IndexFunc(all, func(next login.Login) bool { return replaces(next, last) }); i >= 0 {
			last = all[i]
		}
		return last, nil
	})
	return func() login.Login {
		l, _ := current() // it never fails
		return l
	}
}

// replaces reports whether next is a login of the same user to the same cluster as old.
func replaces(next, old login.Login) bool {
	switch {
	case next.User != old.User || next.CA != old.CA:
		return false
	case next.CA == "": // only the endpoints identify the cluster
		return !slices.ContainsFunc(old.Endpoints, func(e string) bool { return !slices.Contains(next.Endpoints, e) })
	}
	// An organisation may use one CA for many clusters, but "treenode init" makes one for each.
	return next.SameCluster(old) || next.Token == old.Token || founding.HasInitAuthority(next.CA)
}
