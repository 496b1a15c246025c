package cli

import (
	"io"
	"testing"
)

// runJob runs a command line that begins with "run", and returns its exit code.
func runJob(t *testing.T, stdout, stderr io.Writer, args ...string) int {
	t.Helper()
	return Main(args, nil, stdout, stderr)
}
