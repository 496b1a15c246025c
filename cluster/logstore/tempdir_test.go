package logstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// closedStore returns the path of a store with the entries 1 to 3.
func closedStore(t *testing.T, engine Engine) string {
	t.Helper()
	path := dbPath(t)
	s := mustOpen(t, path, Options{Engine: engine})
	mustStore(t, s, makeLogs(1, 3)...)
	mustClose(t, s)
	return path
}

func TestUnlinkedCopyStaysReadable(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	eachEngine(t, func(t *testing.T, engine Engine) {
		copied, err := OpenCopy(closedStore(t, engine), engine, nil)
		must(t, err)
		copied.Unlink()
		if _, err := os.Stat(copied.dir.Name()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the copy's directory after Unlink: got %v, want it gone", err)
		}
		wantEntries(t, copied.Store, makeLogs(1, 3))
		must(t, copied.Close())
	})
}

func TestOnlyAbandonedCopiesAreRemoved(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	fill := func() *os.File {
		dir, err := newTempDir()
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir.Name(), "raft.db"), nil, fileMode))
		return dir
	}
	must(t, os.MkdirAll(filepath.Join(temp, "treenode-log-monday", "raft-wal"), dirMode))
	inUse := fill()
	defer inUse.Close()
	must(t, syscall.Flock(int(fill().Fd()), syscall.LOCK_UN)) // as when its process is killed

	next, err := newTempDir()
	must(t, err)
	must(t, removeTempDir(next))
	want := []string{"treenode-log-monday", filepath.Base(inUse.Name())}
	if got := fileNames(t, temp); !slices.Equal(got, want) {
		t.Errorf("the temporary directory has %q, want %q", got, want)
	}
}

func TestCopyFailureNamesTheCulprit(t *testing.T) {
	const copied, original = "/tmp/copy/raft.db", "/data/raft.db"
	for name, c := range map[string]struct {
		err     error
		tempDir bool
	}{
		"full":                {&fs.PathError{Op: "write", Path: copied, Err: syscall.ENOSPC}, true},
		"full, without path":  {syscall.ENOSPC, true},
		"unreadable original": {&fs.PathError{Op: "read", Path: original, Err: syscall.EIO}, false},
		"missing segment":     {&CorruptError{Path: copied, Err: &fs.PathError{Op: "open", Path: copied, Err: syscall.ENOENT}}, false},
	} {
		if err := copyFailure(c.err, copied, original); errors.Is(err, ErrTempDir) != c.tempDir {
			t.Errorf("%s: got %q, want ErrTempDir to match: %t", name, err, c.tempDir)
		}
	}
}
