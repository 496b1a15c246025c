package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestForEndsWithTheDurationOrTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if completed := For(ctx, time.Second); !completed || time.Since(start) != time.Second {
			t.Errorf("got %t after %v, want true after 1s", completed, time.Since(start))
		}
		if completed := For(ctx, time.Hour); completed || time.Since(start) != 3*time.Second {
			t.Errorf("got %t after %v, want false after 3s", completed, time.Since(start))
		}
	})
}
