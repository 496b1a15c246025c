package autobackup

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/atrest"
)

// A node keeps its newest keepRecent archives, and of those before them the last of each of keepDays days.
const (
	keepRecent = 24
	keepDays   = 7
)

// timeLayout starts a file's name, so that the archives of all nodes sort by time.
const timeLayout = "20060102T150405Z"

// file is an archive in the backup directory.
type file struct {
	path  string
	taken time.Time
}

// series identifies the archives of one node in one cluster.
type series struct {
	dir, nodeID string
	clusterID   string // empty while it is unknown, which matches every cluster
}

// clusterPrefix returns the first group of the cluster's UUID.
func (s series) clusterPrefix() string {
	prefix, _, _ := strings.Cut(s.clusterID, "-")
	return prefix
}

// path returns the path for a new archive.
func (s series) path(taken time.Time, stale bool) string {
	name := taken.UTC().Format(timeLayout) + "-" + s.nodeID + "-" + s.clusterPrefix()
	if stale {
		name += "-stale"
	}
	return filepath.Join(s.dir, name+".archive")
}

// pattern returns a regular expression for the names from path. Its first group is the time.
func (s series) pattern() string {
	cluster := regexp.QuoteMeta(s.clusterPrefix())
	if cluster == "" {
		cluster = "[0-9a-f]+"
	}
	return `(\d{8}T\d{6}Z)-` + regexp.QuoteMeta(s.nodeID) + "-" + cluster + `(-stale)?\.archive`
}

// list returns the archives that were taken until now, newest first.
func (s series) list(now time.Time) ([]file, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	name := regexp.MustCompile("^" + s.pattern() + "$")
	var files []file
	for _, e := range slices.Backward(entries) {
		match := name.FindStringSubmatch(e.Name())
		if match == nil || !e.Type().IsRegular() {
			continue
		}
		if taken, err := time.Parse(timeLayout, match[1]); err == nil && !taken.After(now) {
			files = append(files, file{filepath.Join(s.dir, e.Name()), taken})
		}
	}
	return files, nil
}

// removeUnfinished removes the temporary files that a crash has left behind.
func (s series) removeUnfinished() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	unfinished := regexp.MustCompile(`^\.` + s.pattern() + `\.unfinished-\d+$`)
	for _, e := range entries {
		if unfinished.MatchString(e.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	return err
}

// surplus returns the archives that are not kept. files must be sorted newest first.
func surplus(files []file) []file {
	var extra []file
	days := map[string]bool{}
	for _, f := range files[min(keepRecent, len(files)):] {
		day := f.taken.Format(time.DateOnly)
		if days[day] || len(days) == keepDays {
			extra = append(extra, f)
			continue
		}
		days[day] = true
	}
	return extra
}

// key returns the key that the archive is encrypted with, or the zero Ref for none.
func (f file) key() (atrest.Ref, error) {
	in, err := os.Open(f.path)
	if err != nil {
		return atrest.Ref{}, err
	}
	defer in.Close() //nolint:errcheck // opened for reading only
	head, err := io.ReadAll(io.LimitReader(in, int64(atrest.MaxStreamHeaderLen)))
	if err != nil {
		return atrest.Ref{}, err
	}
	ref, _, _, err := atrest.ParseStreamHeader(head)
	return ref, err
}
