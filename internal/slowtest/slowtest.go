package slowtest

import (
	"os"
	"testing"
)

// Skip skips the test under -short. Call it in tests that take more than a quarter of a second.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: skipped with -short")
	}
}

// Unable skips a test that needs a privilege or a program that is missing here. If TEST_NO_SKIP is
// set, as it is in CI, the test fails instead.
func Unable(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("TEST_NO_SKIP") != "" {
		t.Fatalf("the test cannot run, and may not be skipped: %s", reason)
	}
	t.Skip(reason)
}
