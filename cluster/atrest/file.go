package atrest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

// ReadFile reads a set of keys from a file; see Parse. It must be a regular file
// that only its owner can access, or belong to root and have mode 0440, as a
// Kubernetes Secret does. An error names the path but reveals no key material.
func ReadFile(path string) (_ *Keys, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case info.Mode().Perm()&0o077 != 0 && !(info.Mode().Perm() == 0o440 && isOwnedByRoot(info)):
		return nil, fmt.Errorf("%s has mode %04o, so other users can access the keys: run chmod 0600 %s", path, info.Mode().Perm(), path)
	}
	text, err := io.ReadAll(io.LimitReader(f, TextLenMax+1))
	if err != nil {
		return nil, err
	}
	keys, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}
