package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft-wal/metadb"

	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/wholefile"
)

const (
	asidePrefix = "damaged-"
	// asideKept and asideBytesMax bound what stays of directories that were set
	// aside, once their node is whole again. The newest always stays.
	asideKept     = 2
	asideBytesMax = 8 << 30
)

// CheckLogIsThere returns an error if a directory that had a log has none: a
// new one would not know the votes of the old.
func CheckLogIsThere(path string, engine logstore.Engine, id Identity) error {
	if !id.Logged {
		return nil
	}
	file := path
	if engine == logstore.EngineWAL {
		file = filepath.Join(path, metadb.FileName)
	}
	switch info, err := os.Stat(file); {
	case errors.Is(err, fs.ErrNotExist):
		return &DamageError{Path: file, Reason: "it is missing"}
	case err != nil:
		return err
	case info.Size() == 0:
		return &DamageError{Path: file, Reason: "it is empty"}
	}
	return nil
}

// PlanAside notes in the mark where everything goes, and what the new server is
// called that takes the place in a cluster.
func (m *Mark) PlanAside(dir, clusterID string) (err error) {
	if m.Instance, err = NewInstance(); err != nil {
		return err
	}
	if m.Aside, err = newAside(dir); err != nil {
		return err
	}
	m.ClusterID = clusterID
	return nil
}

// newAside is a directory name that is not taken.
func newAside(dir string) (string, error) {
	now := time.Now().UTC().Format("20060102T150405Z")
	for n := 1; ; n++ {
		name := fmt.Sprintf("%s%s-%d", asidePrefix, now, n)
		switch _, err := os.Lstat(filepath.Join(dir, name)); {
		case errors.Is(err, fs.ErrNotExist):
			return name, nil
		case err != nil:
			return "", err
		}
	}
}

// MoveAside moves what is left to move, and calls step after each. What the new
// server has written already stays.
func (m *Mark) MoveAside(dir string, step func(string) error) error {
	to := filepath.Join(dir, m.Aside)
	if err := os.Mkdir(to, privateDir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for _, name := range ofServer {
		path := filepath.Join(dir, name)
		if name == IdentityFile && isInstance(path, m.Instance) {
			continue
		}
		if err := os.Rename(path, filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := step("moved " + name); err != nil {
			return err
		}
	}
	// What was found goes with it, for whoever looks at it later.
	if err := m.Save(to); err != nil {
		return err
	}
	return errors.Join(wholefile.SyncDir(to), wholefile.SyncDir(dir))
}

// isInstance reports whether a node.json is that of the instance.
func isInstance(path, instance string) bool {
	b, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	var id Identity
	return json.Unmarshal(b, &id) == nil && id.Instance == instance
}

// RemoveMark has the directory used again.
func RemoveMark(dir string) error {
	return errors.Join(os.Remove(filepath.Join(dir, MarkFile)), wholefile.SyncDir(dir))
}

// TooMuchAside returns the directories that were set aside long ago, or are too large
// beside newer ones.
func TooMuchAside(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var aside []string
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), asidePrefix) {
			aside = append(aside, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(aside)
	slices.Reverse(aside) // the newest first
	var size int64
	var old []string
	for i, path := range aside {
		size += sizeOf(path)
		if i > 0 && (i >= asideKept || size > asideBytesMax) {
			old = append(old, path)
		}
	}
	return old, nil
}

// sizeOf adds up the files of a directory, as far as they can be seen.
func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}
