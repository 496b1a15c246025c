//go:build failpoints

package failpoint_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The process is killed on the third hit after the point was armed.
func TestKillsAtArmedPoint(t *testing.T) {
	for _, armLate := range []bool{false, true} {
		file := filepath.Join(t.TempDir(), "failpoint")
		arm := func() {
			if err := os.WriteFile(file+".new", []byte("apply-before@3"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(file+".new", file); err != nil {
				t.Fatal(err)
			}
		}
		if !armLate {
			arm()
		}
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), iterationsEnv+"=10000", "TREENODE_FAILPOINT_FILE="+file)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		cmd.Stderr = &stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		passed := 0
		for {
			if _, err := fmt.Fscan(out, &passed); err != nil {
				break
			}
			if armLate && passed == 10 {
				arm()
			}
		}
		var exit *exec.ExitError
		if err := cmd.Wait(); !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("the child ended with %v, want SIGKILL; stderr: %s", err, &stderr)
		}
		if !armLate && passed != 2 {
			t.Errorf("armed at its start, the child passed %d times, want 2", passed)
		}
		if armLate && passed < 12 {
			t.Errorf("armed later, the child passed %d times, want at least 12", passed)
		}
		if want := "failpoint: apply-before"; !strings.Contains(stderr.String(), want) {
			t.Errorf("the child printed %q, want %q", &stderr, want)
		}
	}
}
