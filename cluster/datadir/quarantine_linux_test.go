package datadir

import (
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cluster/internal/syscalltest"
)

// After a power failure, the new server must not find the corrupt log. It must not find the mark either,
// because it would then repeat the quarantine with its own log.
func TestQuarantineFlushesItsDirectories(t *testing.T) {
	dir := t.TempDir()
	if _, err := Open(dir, "n1"); err != nil {
		t.Fatal(err)
	}
	mark := &Mark{Aside: "aside", Instance: "new"}
	if err := mark.Save(dir); err != nil {
		t.Fatal(err)
	}
	got := syscalltest.Files(t, unix.SYS_FSYNC, dir, func() error {
		return mark.MoveAside(dir, func(string) error { return nil })
	})
	if want := []string{filepath.Join(mark.Aside, MarkFile+".new"), mark.Aside, "."}; !slices.Equal(got, want) {
		t.Errorf("MoveAside: got flushes of %q, want %q", got, want)
	}
	got = syscalltest.Files(t, unix.SYS_FSYNC, dir, func() error { return RemoveMark(dir) })
	if want := []string{"."}; !slices.Equal(got, want) {
		t.Errorf("RemoveMark: got flushes of %q, want %q", got, want)
	}
}
