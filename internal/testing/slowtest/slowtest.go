package slowtest

import (
	"os"
	"os/exec"
	"testing"
)

// Enabled reports whether the slow tests run, which they do if TEST_SLOW is 1.
func Enabled() bool {
	return os.Getenv("TEST_SLOW") == "1"
}

// Skip skips the test unless TEST_SLOW is 1. Call it in tests that take more than a second, and in
// those whose result depends on scheduling or on real time.
func Skip(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("slow or dependent on timing: set TEST_SLOW=1 to run it")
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

// NeedProgram calls Unable unless the program is installed.
func NeedProgram(t testing.TB, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		Unable(t, "the test needs "+name)
	}
}
