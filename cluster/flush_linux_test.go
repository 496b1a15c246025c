//go:build amd64 || arm64

package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/internal/syscalltest"
	"github.com/treenode/treenode/cluster/logstore"
)

// After a failed flush, the page cache may hold entries that are not on the disk. The restarted node must not
// read and acknowledge them.
func TestLogIsEvictedFromCacheAfterFailedWrite(t *testing.T) {
	for _, name := range []string{datadir.BoltFile, filepath.Join(datadir.WALDir, "segment")} {
		s := &Supervised{config: Config{DataDir: t.TempDir()}}
		s.config.Space = func(string) (Space, error) { return Space{Free: 1 << 40, Total: 1 << 40}, nil }
		path := s.config.path(name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		got := syscalltest.Files(t, unix.SYS_FADVISE64, s.config.DataDir, func() error {
			return s.repair(&logstore.WriteError{Err: unix.EIO})
		})
		if diff := cmp.Diff([]string{name}, got); diff != "" {
			t.Errorf("evicted files (-want +got):\n%s", diff)
		}
	}
}
