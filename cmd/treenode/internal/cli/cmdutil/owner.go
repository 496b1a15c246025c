package cmdutil

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// Owner is whose a directory is; nil for one that is not there.
type Owner struct{ User, Group int }

// OwnerOf returns the owner of dir, or nil if it is unknown.
func OwnerOf(dir string) *Owner {
	info, err := os.Stat(dir)
	if err != nil {
		return nil
	}
	of, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	return &Owner{int(of.Uid), int(of.Gid)}
}

// Restore gives what root has written into a data directory to the one whose directory
// it was before, so that the node can read it. Where that was root, or nobody yet, it
// returns what to run instead; nothing where there is nothing to do.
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
	root, err := os.OpenRoot(dir) // no link leads out of it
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
		err = fmt.Errorf("some files of the node are root's: run chown -R %d:%d %s: %w", o.User, o.Group, dir, err)
	}
	return "", err
}

// WithOwnerHint adds to an error about a file of another user how to get it back: one that root
// has left in a service's directory.
func WithOwnerHint(err error, dataDir string) error {
	var file *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &file) {
		return err
	}
	of, me := OwnerOf(file.Path), os.Geteuid()
	dir := filepath.Dir(file.Path)
	if below, err := filepath.Rel(dataDir, dir); err == nil && filepath.IsLocal(below) {
		if dir = dataDir; of == nil { // all of it is hidden from others than its owner
			of = OwnerOf(dir)
		}
	}
	if of == nil || of.User == me {
		return err
	}
	return fmt.Errorf("%w\nThe file belongs to user %d, and this program runs as user %d. If the directory is this node's, run: sudo chown -R %d:%d %s",
		err, of.User, me, me, os.Getegid(), render.ShellQuote(dir))
}
