package jitter

import (
	"math/rand/v2"
	"sync"
	"time"
)

var (
	mu     sync.Mutex
	random = newRandom(rand.Uint64()) //nolint:gosec // jitter need not be unpredictable
)

func newRandom(seed uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // as above
}

// Shorten returns a random duration from d/2 to d.
func Shorten(d time.Duration) time.Duration {
	mu.Lock()
	defer mu.Unlock()
	return d - time.Duration(random.Int64N(int64(d/2)+1))
}

// Seed makes the results of Shorten repeatable, in the whole process.
func Seed(seed uint64) {
	mu.Lock()
	defer mu.Unlock()
	random = newRandom(seed)
}
