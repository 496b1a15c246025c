package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// LostError reports that a data directory was deleted or unmounted while its node
// was running. Later writes to it do not persist.
type LostError struct{ Path string }

// Error implements error.
func (e *LostError) Error() string {
	return "data directory " + e.Path + " was deleted or unmounted while the node ran"
}

// Lost returns a *LostError if both the log and node.json are missing. The latter
// is replaced atomically, so it is never missing just briefly. The loss of only one
// of them counts as corruption instead.
func Lost(dir string) error {
	for _, name := range []string{IdentityFile, WALDir, BoltFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return &LostError{Path: dir}
}
