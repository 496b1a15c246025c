package atomicfile

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

// A pipe accepts writes, but cannot be synced.
func TestFailedSyncIsAnError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := syscall.Mkfifo(path+".new", 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(path+".new", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	if err := SyncDir(pipe.Name()); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("SyncDir() = %v, want EINVAL", err)
	}
	if err := Write(path, []byte("content")); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("Write() = %v, want EINVAL", err)
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Lstat() of the target = %v, want no such file", err)
	}
}

// A new name is durable only once its directory is synced. The kernel reports no syncs, but it does report
// that the directory was opened after the file got its name.
func TestDirectoryIsSyncedLast(t *testing.T) {
	for name, write := range map[string]func(string, []byte) error{"Write": Write, "Create": Create} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			watcher, err := syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC)
			if err == nil {
				defer syscall.Close(watcher)
				_, err = syscall.InotifyAddWatch(watcher, dir, syscall.IN_OPEN|syscall.IN_MOVED_TO)
			}
			if err != nil {
				slowtest.Unable(t, "inotify is not available: "+err.Error())
			}
			if err := write(filepath.Join(dir, "file"), []byte("content")); err != nil {
				t.Fatal(err)
			}
			events := make([]byte, 4096)
			n, err := syscall.Read(watcher, events)
			if err != nil {
				t.Fatal(err)
			}
			var last syscall.InotifyEvent
			for at := 0; at < n; at += syscall.SizeofInotifyEvent + int(last.Len) {
				if _, err := binary.Decode(events[at:], binary.NativeEndian, &last); err != nil {
					t.Fatal(err)
				}
			}
			if want := uint32(syscall.IN_OPEN | syscall.IN_ISDIR); last.Mask != want {
				t.Errorf("the last event is %#x, want %#x, the opening of the directory", last.Mask, want)
			}
		})
	}
}
