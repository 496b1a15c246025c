package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
)

// File is a temporary file that replaces its target once it is complete.
type File struct {
	*os.File
	target       string
	closed, done bool
}

// Create creates a temporary file with mode 0600 and a unique name in the directory of target.
func Create(target string) (*File, error) {
	f, err := os.CreateTemp(filepath.Dir(target), "."+filepath.Base(target)+".unfinished-*")
	if err != nil {
		return nil, err
	}
	return New(f, target), nil
}

// New makes f the temporary file for target. Both must be in the same directory.
func New(f *os.File, target string) *File { return &File{File: f, target: target} }

// Commit syncs and closes the file, and renames it to its target. If that fails, the
// target is unchanged and the caller must still call Abort.
func (f *File) Commit() error {
	// Windows cannot rename an open file.
	if err := errors.Join(f.Sync(), f.closeOnce()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), f.target); err != nil {
		return err
	}
	f.done = true
	return nil
}

// Abort removes the temporary file. It does nothing after a successful Commit.
func (f *File) Abort() error {
	if f.done {
		return nil
	}
	f.done = true
	return errors.Join(f.closeOnce(), os.Remove(f.Name()))
}

func (f *File) closeOnce() error {
	if f.closed {
		return nil
	}
	f.closed = true
	return f.Close()
}
