package wholefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/treenode/treenode/internal/atomicfile"
)

const fileMode = 0o600

// File is a temporary file that replaces its target once it is complete.
type File struct {
	*os.File
	temp *atomicfile.File
}

// Begin creates a temporary file with a unique name in the directory of path.
func Begin(path string) (*File, error) {
	temp, err := atomicfile.Create(path)
	if err != nil {
		return nil, err
	}
	return &File{File: temp.File, temp: temp}, nil
}

// Place syncs the file, renames it to its target, and syncs the directory. After an
// error, the caller must still call Drop. The target is then unchanged, unless only the
// directory's sync has failed: in that case it is replaced, but a crash may undo that.
func (f *File) Place() error {
	if err := f.temp.Commit(); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(f.Name()))
}

// Drop removes the temporary file. It does nothing after a successful Place.
func (f *File) Drop() error { return f.temp.Abort() }

// Write atomically creates or replaces a file. It uses path.new as its temporary
// file, so that name must not be used for anything else. The next Write overwrites
// one that a crash left behind.
func Write(path string, content []byte) (err error) {
	inner, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return err
	}
	f := &File{File: inner, temp: atomicfile.New(inner, path)}
	if _, err = f.Write(content); err == nil {
		err = f.Place()
	}
	return errors.Join(err, f.Drop())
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
