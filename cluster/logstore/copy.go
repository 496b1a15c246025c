package logstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/treenode/treenode/cluster/atrest"
)

// Copy is a Store opened on a copy of its files. Use it to read a log that must not
// change, since opening a log repairs what a crash left incomplete. Close removes
// the copy.
type Copy struct {
	*Store
	dir *os.File
}

// OpenCopy copies the store at path to the temporary directory and opens the copy.
// It fails if another process has the store open, and blocks other processes from
// opening it during the copy. The errors are as for Open, and name the original
// path. They wrap ErrTempDir if the temporary directory is at fault. keys may be nil.
func OpenCopy(path string, engine Engine, keys *atrest.Keys) (_ *Copy, err error) {
	dir, err := newTempDir()
	if err != nil {
		return nil, tempDirFailure(path, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, removeTempDir(dir))
		}
	}()
	to := filepath.Join(dir.Name(), filepath.Base(path))
	if err := copyLocked(path, to, engine); err != nil {
		return nil, copyFailure(err, to, path)
	}
	inner, err := openInner(to, engine)
	if err != nil {
		return nil, copyFailure(err, to, path)
	}
	s, err := New(path, inner, Options{Engine: engine, Keys: atrest.NewRing(keys)})
	if err != nil {
		return nil, errors.Join(copyFailure(err, to, path), inner.Close())
	}
	return &Copy{s, dir}, nil
}

// Unlink removes the names of the copy's files, so that the copy ends with the process, even one that is
// killed. The files stay open, and from then on the store may only be read.
func (c *Copy) Unlink() {
	_ = os.RemoveAll(c.dir.Name()) // NFS keeps open files; Close tries again
}

// Close closes the store and removes the copy.
func (c *Copy) Close() error { return errors.Join(c.Store.Close(), removeTempDir(c.dir)) }

// copyFailure classifies an error from making or opening a copy. A system call that fails is a fault of
// the temporary directory, unless the error names the original or shows corruption.
func copyFailure(err error, copied, path string) error {
	file, named := errors.AsType[*fs.PathError](err)
	ofOriginal := named && !strings.HasPrefix(file.Path, filepath.Dir(copied))
	if errors.As(err, new(syscall.Errno)) && !ofOriginal && !errors.As(err, new(*CorruptError)) {
		return tempDirFailure(path, err)
	}
	return withOriginalPath(openFailure(path, err), copied, path)
}

func tempDirFailure(path string, err error) error {
	return &OpenError{Path: path, Err: fmt.Errorf("%w: %w", ErrTempDir, err)}
}

// copyLocked copies a store while holding a shared lock on its database. A writer
// would hold that lock exclusively.
func copyLocked(path, to string, engine Engine) error {
	database := path
	if engine == EngineWAL {
		database = filepath.Join(path, metadb.FileName)
	}
	if _, err := os.Stat(database); err != nil {
		return err
	}
	var db *bbolt.DB
	err := catchPanic(func() (err error) {
		db, err = bbolt.Open(database, fileMode, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
		return err
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return err
	case err == nil:
		defer db.Close() //nolint:errcheck // opened for reading only
	default: // too corrupt to be open elsewhere; opening the copy reports the details
	}
	if engine != EngineWAL {
		return copyFile(path, to)
	}
	if err := os.Mkdir(to, dirMode); err != nil {
		return err
	}
	files, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, f := range files {
		if !f.Type().IsRegular() {
			continue
		}
		if err := copyFile(filepath.Join(path, f.Name()), filepath.Join(to, f.Name())); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // opened for reading only
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// withOriginalPath rewrites the paths in err from the copy to the original.
func withOriginalPath(err error, copied, path string) error {
	if key, ok := errors.AsType[*atrest.MissingKeyError](err); ok {
		key.Path = strings.Replace(key.Path, copied, path, 1)
	}
	if corrupt, ok := errors.AsType[*CorruptError](err); ok {
		corrupt.Path = strings.Replace(corrupt.Path, copied, path, 1)
	}
	if open, ok := errors.AsType[*OpenError](err); ok {
		open.Path = strings.Replace(open.Path, copied, path, 1)
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		file.Path = strings.Replace(file.Path, copied, path, 1)
	}
	return err
}
