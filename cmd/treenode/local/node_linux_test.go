package local

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailedNodeGivesItsReason(t *testing.T) {
	for name, n := range map[string]*Node{
		"log file":               {LogFile: filepath.Join(t.TempDir(), "log")},
		"log file and writer":    {LogFile: filepath.Join(t.TempDir(), "log"), Log: io.Discard},
		"log file without space": {LogFile: "/dev/full", Log: io.Discard},
	} {
		n.ID = "n1"
		n.Wrap = func([]string) []string {
			return []string{"sh", "-c", "seq 20000; echo the reason >&2; exit 1"} // more than a pipe holds
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		<-n.Exited()
		if err := n.ExitError(); !strings.HasSuffix(err.Error(), "ends with:\n  the reason") {
			t.Errorf("%s: got %q, want the last line of the output", name, err)
		}
	}
}
