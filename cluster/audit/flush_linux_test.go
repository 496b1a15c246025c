package audit

import (
	"errors"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cluster/internal/syscalltest"
)

// Raft drops entries after Sync, so a power failure must lose neither their lines nor the names of their files.
func TestLinesAndFileNamesAreFlushed(t *testing.T) {
	dir := t.TempDir()
	// The test does the work of the writing goroutine, because syscalltest observes only one goroutine.
	w := &Writer{dir: dir, index: newIndexer(dir), records: (*Entry).Records, encode: appendLine, o: Options{Node: "n1", Cluster: func() string { return "c1" }, FileBytes: 1 << 20, Files: 2}}
	t.Cleanup(func() { _ = w.file.Close() })
	wantFlushes := func(step string, items []item, want ...string) {
		t.Helper()
		got := syscalltest.Files(t, unix.SYS_FSYNC, dir, func() (err error) {
			for _, i := range items {
				err = errors.Join(err, w.process(i))
			}
			return err
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s: got flushes of %q, want %q", step, got, want)
		}
	}
	entry := func(index uint64) item { return item{entry: new(testEntry(t, index, 1))} }
	wantFlushes("the first file", []item{entry(1)}, fileName(1), ".")
	wantFlushes("Sync", []item{{through: 1, done: make(chan struct{})}, entry(2)}, fileName(1))
	wantFlushes("Flush", []item{{done: make(chan struct{})}}, fileName(1))
	wantFlushes("Sync of an index that the last line covers", []item{entry(3), {through: 2, done: make(chan struct{})}, entry(4)}, fileName(1))
	w.o.FileBytes = 1
	wantFlushes("the second file", []item{entry(5)}, fileName(1), fileName(2), ".")
}
