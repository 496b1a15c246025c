package sleep

import (
	"context"
	"time"
)

// For waits for d, and reports false if ctx ends first. If ctx has ended and d is not positive, either result is possible.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
