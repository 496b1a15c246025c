package login

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/treenode/treenode/internal/atomicfile"
)

// ErrNotLoggedIn means that no login is stored.
var ErrNotLoggedIn = errors.New("not logged in: run \"treenode login\"")

// Path returns the file of the stored login: treenode/login.json in $XDG_CONFIG_HOME if
// that is set, and otherwise in [os.UserConfigDir].
func Path() (string, error) {
	dir := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		var err error
		if dir, err = os.UserConfigDir(); err != nil {
			return "", fmt.Errorf("no configuration directory: %w", err)
		}
	}
	return filepath.Join(dir, "treenode", "login.json"), nil
}

// Load reads the stored login. It returns [ErrNotLoggedIn] if there is none, or if the
// process has no configuration directory that it may enter, as is usual for services. It
// rejects a file that other users can access.
func Load() (Login, error) {
	path, err := Path()
	if err != nil {
		return Login{}, ErrNotLoggedIn
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.ENOTDIR):
		return Login{}, ErrNotLoggedIn
	case err != nil:
		return Login{}, err
	case info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows":
		return Login{}, fmt.Errorf("%s holds a token, and other users can access it (mode %04o): run chmod 600 on it", path, info.Mode().Perm())
	}
	f, err := os.Open(path)
	if err != nil {
		return Login{}, err
	}
	defer f.Close() //nolint:errcheck // only read
	var l Login
	if err = json.NewDecoder(io.LimitReader(f, 2*MaxBytes)).Decode(&l); err == nil {
		err = l.check()
	}
	if err != nil {
		return Login{}, fmt.Errorf("%s: %w; run \"treenode login\" again, or \"treenode login --forget\"", path, err)
	}
	return l, nil
}

// Save atomically replaces the stored login. The file has mode 0600.
func (l Login) Save() error {
	if err := l.check(); err != nil {
		return fmt.Errorf("login: %w", err)
	}
	path, err := Path()
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := atomicfile.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(append(text, '\n')); err == nil {
		err = f.Commit()
	}
	return errors.Join(err, f.Abort())
}

// Forget removes the stored login, or returns [ErrNotLoggedIn]. The token stays valid.
func Forget() error {
	path, err := Path()
	if err != nil {
		return ErrNotLoggedIn
	}
	if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return ErrNotLoggedIn
	}
	return err
}
