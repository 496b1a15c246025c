package logstore

import (
	"errors"
	"os"
	"path/filepath"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// privateFiles is the library's file system, changed to create files that only
// their owner can read.
type privateFiles struct{ *walfs.FS }

// Create implements types.VFS.
func (p privateFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := p.FS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(filepath.Join(dir, name), fileMode); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// restrictPermissions removes group and other permissions from the files in dir.
func restrictPermissions(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		info, err := f.Info()
		switch {
		case errors.Is(err, os.ErrNotExist): // the library removed it
		case err != nil:
			return err
		case info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0:
			if err := os.Chmod(filepath.Join(dir, f.Name()), fileMode); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
