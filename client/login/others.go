package login

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The logins to other clusters are files of this directory, beside the latest login. Each has the format of that file.
const (
	othersDir = "logins"
	// maxOthers limits them. Save deletes the oldest.
	maxOthers = 32
)

// LoadAll returns the user's logins, one for each cluster. The first is that of [Load], if there is one,
// and the others follow from the latest to the oldest. With an error, it returns those that it could read.
func LoadAll() ([]Login, error) {
	path, _ := Path() // without a path, no login is found
	return LoadAllFrom(path)
}

// LoadAllFrom is like [LoadAll], with the given file in place of [Path].
func LoadAllFrom(path string) ([]Login, error) {
	var all []Login
	latest, err := read(path)
	if err == nil {
		all = append(all, latest)
	} else if errors.Is(err, ErrNotLoggedIn) {
		err = nil
	}
	for _, path := range otherFilesOf(path) {
		// The latest login takes precedence over a stored one to the same cluster.
		if l, readErr := read(path); readErr == nil && !slices.ContainsFunc(all, l.SameCluster) {
			all = append(all, l)
		} else {
			err = errors.Join(err, readErr)
		}
	}
	return all, err
}

// SameCluster reports whether two logins have the same CA and an endpoint in common. The CA alone does not
// decide, because an organisation may use one for many clusters.
func (l Login) SameCluster(other Login) bool {
	return l.CA == other.CA && slices.ContainsFunc(l.Endpoints, func(e string) bool { return slices.Contains(other.Endpoints, e) })
}

// Replace stores l in place of old, which is one of [LoadAll]. Unlike [Login.Save], it does not make l the
// latest login.
func (l Login) Replace(old Login) error {
	path, err := Path()
	if err != nil {
		return err
	}
	for _, file := range append([]string{path}, otherFiles()...) {
		stored, err := read(file)
		if err != nil || !stored.SameCluster(old) {
			continue
		}
		if err := l.write(file); err != nil || slices.Equal(l.Endpoints, stored.Endpoints) {
			return err
		}
		return stored.removeMembers(path)
	}
	return ErrNotLoggedIn
}

// ForgetOthers removes all logins but that of [Load]. Their tokens stay valid.
func ForgetOthers() (err error) {
	for _, path := range otherFiles() {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// keepLatest copies the login at path to the others, unless it is for l's cluster or can't be read.
func (l Login) keepLatest(path string) error {
	latest, err := read(path)
	if err != nil || latest.SameCluster(l) {
		return nil //nolint:nilerr // logging in again is the remedy for a damaged file
	}
	if err := latest.removeOthers(); err != nil {
		return err
	}
	return latest.write(filepath.Join(filepath.Dir(path), othersDir, checksum(latest.CA+strings.Join(latest.Endpoints, ","))+".json"))
}

// removeOthers removes the other logins to l's cluster, and those beyond maxOthers.
func (l Login) removeOthers() error {
	for i, path := range otherFiles() {
		other, err := read(path)
		sameCluster := err == nil && other.SameCluster(l)
		if i >= maxOthers || sameCluster {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// otherFiles returns the files of the other logins, the latest first.
func otherFiles() []string {
	path, _ := Path() // without a path, there are no other files
	return otherFilesOf(path)
}

// otherFilesOf is otherFiles, given the file of the latest login.
func otherFilesOf(path string) (paths []string) {
	if path == "" {
		return nil
	}
	dir := filepath.Join(filepath.Dir(path), othersDir)
	entries, _ := os.ReadDir(dir) // most users have none
	changed := map[string]time.Time{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ".json" {
			path := filepath.Join(dir, e.Name())
			paths, changed[path] = append(paths, path), info.ModTime()
		}
	}
	slices.SortStableFunc(paths, func(a, b string) int { return changed[b].Compare(changed[a]) })
	return paths
}
