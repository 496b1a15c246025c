package devicelock

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
)

// Default is where a machine has its directory.
const Default = "/run/treenode"

const (
	hostFile = "host"
	locksDir = "locks"
	// offFile is beside the locks of a machine where others use the devices, too. The locks
	// stay: who has one still needs it.
	offFile = "no-locks"

	hostBytesMax = 100
)

// Dir is the directory of a machine.
type Dir string

func (d Dir) path(names ...string) string {
	return filepath.Join(append([]string{string(d)}, names...)...)
}

// Host is the UUID of the machine's provider; empty if no agent has told it.
func (d Dir) Host() (string, error) {
	file, err := os.Open(d.path(hostFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer file.Close() //nolint:errcheck // it was only read
	text := make([]byte, hostBytesMax)
	n, err := file.Read(text)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file.Name(), err)
	}
	id, err := uuid.Parse(strings.TrimSpace(string(text[:n])))
	if err != nil {
		return "", fmt.Errorf("%s: %q is not the UUID of a provider", file.Name(), strings.TrimSpace(string(text[:n])))
	}
	return id.String(), nil
}

// Publish tells which provider the machine is, and makes a lock for each of its providers, if
// the machine has locks.
func (d Dir) Publish(host string, providers []string, locks bool) error {
	if err := readable(string(d)); err != nil {
		return err
	}
	if locks {
		if err := readable(d.path(locksDir)); err != nil {
			return err
		}
		for _, id := range providers {
			if err := create(d.path(locksDir, id)); err != nil {
				return err
			}
		}
		if err := os.Remove(d.path(offFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	} else if err := create(d.path(offFile)); err != nil {
		return err
	}
	if now, err := d.Host(); err == nil && now == host {
		return nil
	}
	// Whoever reads it meanwhile sees the old one or the new one, whole.
	fresh := d.path(hostFile + ".new")
	if err := os.WriteFile(fresh, []byte(host+"\n"), 0o600); err != nil {
		return err
	}
	if err := os.Chmod(fresh, 0o644); err != nil { //nolint:gosec // for everybody to read, whatever the umask
		return err
	}
	return os.Rename(fresh, d.path(hostFile))
}

// readable makes a directory that everybody can read, unless it's there.
func readable(dir string) error {
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return os.Chmod(dir, 0o755) //nolint:gosec // whatever the umask
}

// create makes an empty file that everybody can read, unless it's there.
func create(path string) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(file.Chmod(0o644), file.Close())
}
