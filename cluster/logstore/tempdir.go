package logstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// tempPrefix begins the name of a temporary directory that holds a copy of a log.
const tempPrefix = "treenode-log-tmp-"

// RemoveAbandonedCopies removes the copies of logs that killed processes have left in the temporary
// directory, as far as it may. Copies that are in use stay.
func RemoveAbandonedCopies() {
	// Only a directory with contents matches, because an empty one may be about to be locked.
	files, _ := fs.Glob(os.DirFS(os.TempDir()), tempPrefix+"*/*") // the pattern is valid
	for _, file := range files {
		if dir, err := lockDir(filepath.Join(os.TempDir(), filepath.Dir(file)), syscall.LOCK_EX); err == nil {
			_ = removeTempDir(dir) // it may be another user's
		}
	}
}

// newTempDir creates a directory for a copy. Its lock marks the copy as in use, and ends with the process.
func newTempDir() (*os.File, error) {
	RemoveAbandonedCopies()
	path, err := os.MkdirTemp("", tempPrefix)
	if err != nil {
		return nil, err
	}
	dir, err := lockDir(path, syscall.LOCK_SH)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return dir, nil
}

func lockDir(path string, how int) (*os.File, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), how|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

func removeTempDir(dir *os.File) error {
	defer dir.Close() //nolint:errcheck // opened for reading only
	return os.RemoveAll(dir.Name())
}
