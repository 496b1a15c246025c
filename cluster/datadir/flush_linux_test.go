package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cluster/internal/syscalltest"
)

// After a power failure, a directory must not combine the files of the old and of the restored server.
func TestFoundingFlushesItsDirectories(t *testing.T) {
	dir := t.TempDir()
	_, oldErr := Open(dir, "n1")
	id, newErr := Open(filepath.Join(dir, FoundingDir), "n1")
	if err := errors.Join(oldErr, newErr, os.Mkdir(filepath.Join(dir, FoundingDir, WALDir), dirMode)); err != nil {
		t.Fatal(err)
	}
	got := syscalltest.Files(t, unix.SYS_FSYNC, dir, func() error {
		_, err := CommitFounding(dir)
		return err
	})
	if want := []string{FoundingDir, ".", replacedPrefix + id.Instance, "."}; !slices.Equal(got, want) {
		t.Errorf("got flushes of %q, want %q", got, want)
	}
}
