package testseed

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

const defaultSeed = 1

// fresh is drawn once for each process, so that one number repeats a test that calls Get several times.
var fresh = sync.OnceValue(func() uint64 {
	return defaultSeed + 1 + rand.Uint64N(1<<32) //nolint:gosec // not secret, and short enough to type
})

// Get returns the seed, and logs how to repeat the test with it. The seed is 1 unless TEST_SEED is a
// number or "fresh". Any other value fails the test. All calls in a process return the same seed.
func Get(t testing.TB) uint64 {
	t.Helper()
	seed, err := parse(os.Getenv("TEST_SEED"))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("to repeat this test, set TEST_SEED=%d", seed)
	return seed
}

func parse(value string) (uint64, error) {
	switch value {
	case "":
		return defaultSeed, nil
	case "fresh":
		return fresh(), nil
	}
	seed, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("TEST_SEED is %q, want an unsigned number or \"fresh\"", value)
	}
	return seed, nil
}
