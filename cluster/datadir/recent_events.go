package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Lately is lately.json: what a node went through in the last day, for people who look
// for what is wrong. It is an aid; nothing is decided by it.
type Lately struct {
	Format int         `json:"format"`
	Events []Happening `json:"events"`
	Sum    string      `json:"sum"`
}

// Happening is one thing that a node went through, or several that were alike.
type Happening struct {
	Kind  string    `json:"kind"`
	What  string    `json:"what"`
	First time.Time `json:"first"` // of Count
	Last  time.Time `json:"last"`
	Count int       `json:"count"`
}

func (l *Lately) seal() (*int, int, *string) { return &l.Format, 1, &l.Sum }

// ReadLately returns what the file has, and nothing if it is missing or damaged.
func ReadLately(dir string) (Lately, error) {
	var l Lately
	if err := load(filepath.Join(dir, LatelyFile), &l); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Lately{}, err
	}
	return l, nil
}

// Save replaces the file.
func (l Lately) Save(dir string) error { return save(filepath.Join(dir, LatelyFile), &l) }

// SetAside returns the names of the damaged directories that lie in a data directory, the
// oldest first.
func SetAside(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var aside []string
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), asidePrefix) {
			aside = append(aside, e.Name())
		}
	}
	slices.Sort(aside)
	return aside, nil
}
