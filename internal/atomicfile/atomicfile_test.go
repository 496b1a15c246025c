package atomicfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/internal/atomicfile"
)

// wantOnlyFile checks a file's content and mode, and that its directory has no
// other files.
func wantOnlyFile(t *testing.T, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || string(got) != want {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 1 {
		t.Errorf("beside it: %v, %v", entries, err)
	}
}

func TestWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path+".new", []byte("what a crash left, and longer"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, content := range []string{"one", "two"} {
		if err := atomicfile.Write(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		wantOnlyFile(t, path, content)
	}
}

// A failed write leaves no temporary file, and does not change the target.
func TestWriteFails(t *testing.T) {
	path := filepath.Join(t.TempDir(), "taken")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(path, []byte("content")); err == nil {
		t.Error("a directory was replaced")
	}
	if _, err := os.Lstat(path + ".new"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the unfinished file: %v", err)
	}
	if err := atomicfile.Write(filepath.Join(path, "none", "file"), nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("below nothing: %v", err)
	}
}

func TestCreate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := atomicfile.Create(path, []byte("one")); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Create(path, []byte("two")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second time: %v", err)
	}
	wantOnlyFile(t, path, "one")
}

func TestBegin(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, place := range []bool{true, false} {
		f, err := atomicfile.Begin(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString(map[bool]string{true: "placed", false: "dropped"}[place]); err != nil {
			t.Fatal(err)
		}
		if place {
			err = f.Commit()
		}
		if err := errors.Join(err, f.Abort(), f.Abort()); err != nil {
			t.Fatal(err)
		}
		wantOnlyFile(t, path, "placed")
	}
}

func TestReplaceAndPublish(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := atomicfile.Publish(path, []byte("public")); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o644 {
		t.Errorf("got %v, %v after Publish; want mode 0644", info, err)
	}
	if err := atomicfile.Replace(path, []byte("private")); err != nil {
		t.Fatal(err)
	}
	wantOnlyFile(t, path, "private")
}

func TestFailedRenameLeavesNoTemporaryFile(t *testing.T) {
	for name, write := range map[string]func(string, []byte) error{"Write": atomicfile.Write, "Replace": atomicfile.Replace, "Publish": atomicfile.Publish} {
		path := filepath.Join(t.TempDir(), "directory")
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		err := write(path, []byte("content"))
		if entries, _ := os.ReadDir(filepath.Dir(path)); err == nil || len(entries) != 1 {
			t.Errorf("%s onto a directory: got %v and the entries %v, want an error and only the directory", name, err, entries)
		}
	}
}
