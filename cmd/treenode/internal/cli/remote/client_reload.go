package remote

import (
	"sync"
	"time"
)

// reloadInterval is how long a value read from a file is cached.
const reloadInterval = time.Second

// reloading returns a function that calls read at most once per reloadInterval, so that
// long-running commands such as the agent pick up rotated certificates and tokens. If read fails,
// for example on a half-written file, the last good value is returned.
func reloading[T any](first T, read func() (T, error)) func() (T, error) {
	var mu sync.Mutex
	current, lastRead := first, time.Now()
	return func() (T, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(lastRead) >= reloadInterval {
			if next, err := read(); err == nil {
				current = next
			}
			lastRead = time.Now()
		}
		return current, nil
	}
}
