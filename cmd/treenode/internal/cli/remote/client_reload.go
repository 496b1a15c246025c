package remote

import (
	"sync"
	"time"
)

// rereadAfter is how long what was read from files counts as current.
const rereadAfter = time.Second

// lastGood reads something again for whoever runs for long, such as the agent: certificates
// and tokens are replaced while it does. What can't be read, such as a file that is half
// written, leaves the last one that could.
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
