package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
		return mark.Quarantine(dir, func(string) error { return nil })
	})
	if want := []string{filepath.Join(mark.Aside, MarkFile+".new"), mark.Aside, "."}; !slices.Equal(got, want) {
		t.Errorf("Quarantine: got flushes of %q, want %q", got, want)
	}
	got = syscalltest.Files(t, unix.SYS_FSYNC, dir, func() error { return RemoveMark(dir) })
	if want := []string{"."}; !slices.Equal(got, want) {
		t.Errorf("RemoveMark: got flushes of %q, want %q", got, want)
	}
}

// The newest quarantine may be the only copy of some data, so it stays whatever its size.
func TestQuarantineRetention(t *testing.T) {
	const half = maxQuarantinedBytes / 2
	for _, c := range []struct {
		sizes []int64 // oldest first
		want  string
	}{{[]int64{1, 1, 1, 1}, "10"}, {[]int64{half, half}, ""}, {[]int64{half, half + 1}, "0"}, {[]int64{3 * half}, ""}} {
		dir := t.TempDir()
		err := os.Mkdir(filepath.Join(dir, replacedPrefix+"a"), 0o700)
		for i, size := range c.sizes {
			path := filepath.Join(dir, fmt.Sprint(quarantinePrefix, i), BoltFile)
			err = errors.Join(err, os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Truncate(path, size)) // sparse
		}
		old, listErr := ExcessQuarantineDirs(dir)
		got := strings.ReplaceAll(strings.Join(old, ""), filepath.Join(dir, quarantinePrefix), "")
		if err := errors.Join(err, listErr); err != nil || got != c.want {
			t.Errorf("with the sizes %d: got the directories %q, %v; want %q", c.sizes, got, err, c.want)
		}
	}
}
