package logstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DropCache evicts the stores at paths from the page cache, so that the next reads
// come from the disk. After a failed flush, the kernel may hold pages that are
// marked clean but were never written, and a process that read them would rely on
// data that a power failure destroys. The stores must be closed. Paths that do not
// exist are skipped.
func DropCache(paths ...string) error {
	for _, path := range paths {
		err := filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil:
				return err
			case !e.Type().IsRegular():
				return nil
			}
			f, err := os.Open(name) //nolint:gosec // the directory is this process's own, and nothing of the file is used
			if err != nil {
				return err
			}
			return errors.Join(dropPages(f), f.Close())
		})
		if err != nil {
			return err
		}
	}
	return nil
}
