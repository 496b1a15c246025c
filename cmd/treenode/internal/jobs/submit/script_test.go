package submit

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

func TestScriptThatIsTooLargeToCheckIsStillStored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "job.sh")
	for size, want := range map[int]bool{jobscript.MaxBytes + 1: true, jobscript.MaxStoredBytes: true, jobscript.MaxStoredBytes + 1: false} {
		if err := os.WriteFile(path, bytes.Repeat([]byte("#"), size), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := len(readScript(path)) == size; got != want {
			t.Errorf("a script of %d bytes is read: got %t, want %t", size, got, want)
		}
	}
}
