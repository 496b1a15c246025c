package remote

import (
	"sync"
	"time"
)

// reloadInterval is how long a value read from a file is cached.
const rereadAfter = time.Second

// reloading returns a function that calls read at most once per reloadInterval, so that
// long-running commands such as the agent pick up rotated certificates and tokens. If read fails,
// for example on a half-written file, the last good value is returned.
func lastGood[T any](first T, read func() (T, error)) func() (T, error) {
	var mu sync.Mutex
	current, at := first, time.Now()
	return func() (T, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(at) >= rereadAfter {
			if next, err := read(); err == nil {
				current = next
			}
			at = time.Now()
		}
		return current, nil
	}
}
