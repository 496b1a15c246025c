package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// A node's data is private to its user: directories have mode 0700 and files 0600,
// regardless of the umask. The snapshot library creates them with wider
// permissions.
const (
	dirMode        = 0o700
	fileMode       = 0o600
	groupOtherBits = 0o077
)

// KeepPrivate removes group and other permissions from dir and everything under it.
func KeepPrivate(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil || info.Mode().Perm()&groupOtherBits == 0 {
			return err
		}
		switch {
		case e.IsDir():
			return os.Chmod(path, dirMode) //nolint:gosec // below a directory that is ours
		case e.Type().IsRegular():
			return os.Chmod(path, fileMode) //nolint:gosec // below a directory that is ours
		}
		return nil
	})
}

// ExposedMode returns the mode of dir if it grants group or other access, and
// otherwise 0. Such a mode is not an error: it may be intentional, and the contents
// are still private.
func ExposedMode(dir string) fs.FileMode {
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm()&groupOtherBits == 0 {
		return 0
	}
	return info.Mode().Perm()
}

// ownFiles are a node's files other than the log and the snapshots, whose stores
// manage their own permissions.
var ownFiles = []string{IdentityFile, PeersFile, StartsFile, LevelFile, StartRecordFile, PeerReportsFile, RecentEventsFile, MarkFile, DivergedFile, "crash.log", "last-crash.log"}

// KeepOwnPrivate removes group and other permissions from the node's own files. It
// leaves unrelated files in dir alone.
func KeepOwnPrivate(dir string) error {
	for _, name := range ownFiles {
		path := filepath.Join(dir, name)
		info, err := os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil && info.Mode().IsRegular() && info.Mode().Perm()&groupOtherBits != 0 {
			err = os.Chmod(path, fileMode)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
