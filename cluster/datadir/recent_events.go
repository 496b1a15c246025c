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

// RecentEvents is the content of lately.json: the node's notable events of the last day,
// for troubleshooting. It is advisory; no decision depends on it.
type RecentEvents struct {
	Format int     `json:"format"`
	Events []Event `json:"events"`
	Sum    string  `json:"sum"`
}

// Event is an entry of RecentEvents. Identical events share one.
type Event struct {
	Kind  string    `json:"kind"`
	What  string    `json:"what"`
	First time.Time `json:"first"` // the first of Count occurrences
	Last  time.Time `json:"last"`
	Count int       `json:"count"`
	// Code classifies a failure. It is not stored, because earlier versions reject a file with unknown fields.
	Code string `json:"-"`
}

func (l *RecentEvents) envelopeFields() (*int, int, *string) { return &l.Format, 1, &l.Sum }

// ReadRecentEvents reads lately.json. It returns the zero value if the file is missing,
// and an error if it is corrupt.
func ReadRecentEvents(dir string) (RecentEvents, error) {
	var l RecentEvents
	if err := load(filepath.Join(dir, RecentEventsFile), &l); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return RecentEvents{}, err
	}
	return l, nil
}

// Save replaces the file.
func (l RecentEvents) Save(dir string) error { return save(filepath.Join(dir, RecentEventsFile), &l) }

// QuarantineDirs returns the names of the quarantine directories in dir, oldest first.
func QuarantineDirs(dir string) ([]string, error) {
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
