package logstore

import (
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cluster/internal/syscalltest"
)

// A killed process may leave its last batch only in the page cache. The next process acknowledges that batch
// without writing it again.
func TestOpenFlushesLastSegmentAndItsName(t *testing.T) {
	path := dbPath(t)
	s := mustOpen(t, path, Options{Engine: EngineWAL})
	mustStore(t, s, makeLogs(1, 3)...)
	mustClose(t, s)
	got := syscalltest.Files(t, unix.SYS_FSYNC, path, func() (err error) {
		s, err = openForTest(path, Options{Engine: EngineWAL})
		return err
	})
	mustClose(t, s)
	if want := []string{filepath.Base(segmentsOf(t, path)[0]), "."}; !slices.Equal(got, want) {
		t.Errorf("got flushes of %q, want %q", got, want)
	}
}
