package devicelock

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/internal/atomicfile"
	"github.com/treenode/treenode/internal/memberfile"
)

// Default is the usual path of the directory.
const Default = memberfile.DefaultRunDir

const (
	hostFile = "host"
	locksDir = "locks"
	// disabledFile turns locking off, on a machine whose devices other programs use too. The lock
	// files stay, because running jobs may hold them.
	disabledFile = "no-locks"

	maxHostBytes = 100
)

// Dir is the path of a machine's run directory.
type Dir string

func (d Dir) path(names ...string) string {
	return filepath.Join(append([]string{string(d)}, names...)...)
}

// Host returns the UUID of the machine's provider, or "" if no agent has written it.
func (d Dir) Host() (string, error) {
	file, err := os.Open(d.path(hostFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer file.Close() //nolint:errcheck // it was only read
	text := make([]byte, maxHostBytes)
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

// Publish records the UUID of the machine's provider. If locks is set, it also creates a lock
// file for each of the providers; otherwise it turns locking off.
func (d Dir) Publish(host string, providers []string, locks bool) error {
	if err := createDir(string(d)); err != nil {
		return err
	}
	if locks {
		if err := createDir(d.path(locksDir)); err != nil {
			return err
		}
		for _, id := range append([]string{JobMark.Provider}, providers...) {
			if err := createFile(d.path(locksDir, id)); err != nil {
				return err
			}
		}
		if err := os.Remove(d.path(disabledFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	} else if err := createFile(d.path(disabledFile)); err != nil {
		return err
	}
	if current, err := d.Host(); err == nil && current == host {
		return nil
	}
	return d.WriteFile(hostFile, []byte(host+"\n"))
}

// Withdraw undoes Publish and PublishCluster, and WriteFile for the given names. It removes the directory
// unless that has other files.
func (d Dir) Withdraw(names ...string) error {
	for _, name := range append([]string{hostFile, clusterFile, disabledFile, locksDir}, names...) {
		if err := os.RemoveAll(d.path(name)); err != nil {
			return err
		}
	}
	_ = os.Remove(string(d)) // it fails if other files remain
	return nil
}

// WriteFile replaces a world-readable file in the directory. A reader never sees a partial file.
func (d Dir) WriteFile(name string, data []byte) error {
	if err := createDir(string(d)); err != nil {
		return err
	}
	return atomicfile.Publish(d.path(name), data)
}

// createDir creates a world-readable directory, unless it exists.
func createDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return os.Chmod(dir, 0o755) //nolint:gosec // regardless of the umask
}

// createFile creates an empty world-readable file, unless it exists.
func createFile(path string) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(file.Chmod(0o644), file.Close())
}
