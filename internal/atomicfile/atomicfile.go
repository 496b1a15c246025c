package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

const fileMode = 0o600

// File is a temporary file that replaces its target once it is complete.
type File struct {
	*os.File
	target       string
	closed, done bool
}

// Begin creates a temporary file with a unique name in the directory of target.
func Begin(target string) (*File, error) {
	f, err := os.CreateTemp(filepath.Dir(target), "."+filepath.Base(target)+".unfinished-*")
	if err != nil {
		return nil, err
	}
	return &File{File: f, target: target}, nil
}

// Commit syncs the file, renames it to its target, and syncs the directory. After an
// error, the caller must still call Abort. The target is then unchanged, unless only the
// directory's sync has failed: in that case it is replaced, but a crash may undo that.
func (f *File) Commit() error {
	if err := f.syncAndRename(); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(f.target))
}

// Abort removes the temporary file. It does nothing once the file has been renamed.
func (f *File) Abort() error {
	if f.done {
		return nil
	}
	f.done = true
	return errors.Join(f.closeOnce(), os.Remove(f.Name()))
}

func (f *File) syncAndRename() error {
	if err := f.Sync(); err != nil {
		return err
	}
	return f.rename()
}

func (f *File) rename() error {
	err := f.closeOnce() // Windows cannot rename an open file
	if err == nil {
		err = os.Rename(f.Name(), f.target)
	}
	f.done = err == nil
	return err
}

func (f *File) closeOnce() error {
	if f.closed {
		return nil
	}
	f.closed = true
	return f.Close()
}

// fill writes the whole content and calls finish. It removes the file if either fails.
func (f *File) fill(content []byte, finish func() error) error {
	_, err := f.Write(content)
	if err == nil {
		err = finish()
	}
	return errors.Join(err, f.Abort())
}

// Write durably creates or replaces a file. It uses path.new as its temporary
// file, so that name must not be used for anything else. The next Write overwrites
// one that a crash left behind.
func Write(path string, content []byte) error {
	temp, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return err
	}
	f := &File{File: temp, target: path}
	return f.fill(content, f.Commit)
}

// Replace creates or replaces a file that several processes may write at once.
func Replace(path string, content []byte) error {
	f, err := Begin(path)
	if err != nil {
		return err
	}
	return f.fill(content, f.syncAndRename)
}

// Publish is like Replace, for a file that every user may read and that can be made again. It does not wait for the disk.
func Publish(path string, content []byte) error {
	f, err := Begin(path)
	if err != nil {
		return err
	}
	_ = f.Chmod(0o644) // some file systems have no modes
	return f.fill(content, f.rename)
}

// Create creates and syncs a file. It fails if the file exists.
func Create(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes the entries of a directory durable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	if err = dir.Sync(); err != nil {
		err = fmt.Errorf("sync directory: %w", err)
	}
	return errors.Join(err, dir.Close())
}
