package cmdutil

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hostpath"
	"github.com/treenode/treenode/internal/phrase"
)

// Owner is the user and group that own a directory. A nil *Owner means that the directory did not
// exist.
type Owner struct{ User, Group int }

// OwnerOf returns the owner of dir, or nil if it is unknown.
func OwnerOf(dir string) *Owner {
	info, err := os.Stat(dir)
	if err != nil {
		return nil
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	return &Owner{int(stat.Uid), int(stat.Gid)}
}

// Restore returns a data directory that root has written to to its previous owner o, so that the
// node can read it. If o is root or nil, it changes nothing and returns the chown command as
// advice. It does nothing unless the process runs as root.
func (o *Owner) Restore(dir string) (advice string, err error) {
	switch {
	case os.Geteuid() != 0:
		return "", nil
	case o == nil || o.User == 0:
		return fmt.Sprintf("chown -R USER: %s, if the node does not run as root", dir), nil
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", err
	}
	root, err := os.OpenRoot(dir) // symlinks cannot escape it
	if err != nil {
		return "", err
	}
	err = errors.Join(fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, o.User, o.Group)
	}), root.Close())
	if err != nil {
		err = fmt.Errorf("some of the node's files belong to root: run chown -R %d:%d %s: %w", o.User, o.Group, dir, err)
	}
	return "", err
}

// WithOwnerHint adds a chown hint to a permission error on another user's file, typically one that
// root left in a service's directory.
func WithOwnerHint(err error, dataDir string) error {
	var file *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &file) {
		return err
	}
	owner, uid := OwnerOf(file.Path), os.Geteuid()
	dir := filepath.Dir(file.Path)
	if hostpath.IsWithin(dir, dataDir) {
		if dir = dataDir; owner == nil { // only the owner can look inside
			owner = OwnerOf(dir)
		}
	}
	if owner == nil || owner.User == uid {
		return err
	}
	return fmt.Errorf("%w\nThe file belongs to user %d, but treenode runs as user %d. If the directory is this node's, run: sudo chown -R %d:%d %s",
		err, owner.User, uid, uid, os.Getegid(), phrase.ShellQuote(dir))
}
