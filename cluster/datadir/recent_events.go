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

// Lately is the content of lately.json: the node's notable events of the last day,
// for troubleshooting. It is advisory; no decision depends on it.
type Lately struct {
	Format int         `json:"format"`
	Events []Happening `json:"events"`
	Sum    string      `json:"sum"`
}

// Happening is one event, or several identical ones.
type Happening struct {
	Kind  string    `json:"kind"`
	What  string    `json:"what"`
	First time.Time `json:"first"` // the first of Count occurrences
	Last  time.Time `json:"last"`
	Count int       `json:"count"`
	// Code classifies a failure. It is not stored, because 0.2.0-dev.16 rejects a file with unknown fields.
	Code string `json:"-"`
}

func (l *Lately) envelopeFields() (*int, int, *string) { return &l.Format, 1, &l.Sum }

// ReadLately reads lately.json. It returns the zero value if the file is missing,
// and an error if it is corrupt.
func ReadLately(dir string) (Lately, error) {
	var l Lately
	if err := load(filepath.Join(dir, LatelyFile), &l); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Lately{}, err
	}
	return l, nil
}

// Save replaces the file.
func (l Lately) Save(dir string) error { return save(filepath.Join(dir, LatelyFile), &l) }

// SetAside returns the names of the quarantine directories in dir, oldest first.
func SetAside(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var quarantined []string
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), quarantinePrefix) {
			quarantined = append(quarantined, e.Name())
		}
	}
	slices.Sort(quarantined)
	return quarantined, nil
}
