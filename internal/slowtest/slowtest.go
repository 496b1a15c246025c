package slowtest

import "testing"

// Skip skips the test under -short. Call it in tests that take more than a quarter of a second.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: skipped with -short")
	}
}
