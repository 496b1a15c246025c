package logstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := dbPath(t)
		for _, mode := range []fs.FileMode{0, 0o666, 0o640} {
			if mode != 0 {
				if err := os.Chmod(path, mode); err != nil {
					t.Fatal(err)
				}
			}
			mustClose(t, mustOpen(t, path, Options{}))
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if info.Mode() != 0o600 {
				t.Errorf("mode %v became %v", mode, info.Mode())
			}
		}
	})
}

// The lock belongs to the open file, so a second Store in this process is blocked
// just like another process.
func TestLocked(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine Engine) {
		path := dbPath(t)
		s := mustOpen(t, path, Options{Engine: engine})
		mustStore(t, s, makeLogs(1, 1)...)
		start := time.Now()
		_, err := openForTest(path, Options{Engine: engine})
		took := time.Since(start)
		if _, ok := errors.AsType[*OpenError](err); !ok || !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), path) {
			t.Fatalf("Open() of a locked store: got error %v, want an OpenError that wraps ErrLocked and names %s", err, path)
		}
		if took > 3*time.Second {
			t.Errorf("it took %v", took)
		}
		mustStore(t, s, makeLogs(2, 1)...)
		mustClose(t, s)
		mustClose(t, mustOpen(t, path, Options{Engine: engine}))
	})
}

func TestCannotOpen(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, path := range map[string]string{
		"no directory":          filepath.Join(dir, "none", "raft.db"),
		"a directory":           dir,
		"a file as a directory": filepath.Join(file, "raft.db"),
	} {
		var open *OpenError
		if _, err := openForTest(path, Options{}); !errors.As(err, &open) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: Open() error = %v, want an OpenError that names %s", name, err, path)
		} else {
			t.Logf("%s: %v", name, err)
		}
	}
}

// A crash right after the file was created leaves it empty.
func TestEmptyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := dbPath(t)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s := mustOpen(t, path, Options{})
		mustStore(t, s, makeLogs(1, 1)...)
	})
}

// A copy of a store that is being written could lack entries.
func TestOpenCopy(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine Engine) {
		path := dbPath(t)
		s := mustOpen(t, path, Options{Engine: engine})
		mustStore(t, s, makeLogs(1, 3)...)
		if _, err := OpenCopy(path, engine, nil); !errors.Is(err, ErrLocked) {
			t.Fatalf("OpenCopy() of an open store: got %v, want ErrLocked", err)
		}
		mustClose(t, s)
		copied, err := OpenCopy(path, engine, nil)
		must(t, err)
		defer copied.Close()
		wantEntries(t, copied.Store, makeLogs(1, 3))
		must(t, copied.DeleteRange(1, 3))
		wantRange(t, mustOpen(t, path, Options{Engine: engine}), 1, 3)
	})
}

func TestWALFilesArePrivate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		dir := crashImage(t, w)
		names := append(fileNames(t, dir), ".")
		for _, name := range names {
			must(t, os.Chmod(filepath.Join(dir, name), 0o755))
		}
		_, err := reopen(dir)
		must(t, err)
		for _, name := range names {
			info, err := os.Stat(filepath.Join(dir, name))
			must(t, err)
			if info.Mode()&0o077 != 0 {
				t.Errorf("%s has the mode %v, want access for its owner only", name, info.Mode())
			}
		}
	})
}
