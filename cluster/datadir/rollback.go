package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"

	"github.com/treenode/treenode/cluster/witness"
)

// Seat is seat.json: by what a server can tell that its directory is an older copy of
// itself. See package witness.
type Seat struct {
	Format int `json:"format"`
	// Starts counts the starts on this directory.
	Starts uint64 `json:"starts"`
	// Traces are what the directory was known by when its server voted last.
	Traces witness.Traces `json:"traces,omitempty"`
	// Trusted is whether somebody has decided that the directory counts as it is.
	Trusted bool   `json:"trusted,omitempty"`
	Sum     string `json:"sum"`
}

func (s *Seat) seal() (*int, int, *string) { return &s.Format, 1, &s.Sum }

// ReadSeat returns what the file has, and nothing if it is missing or damaged.
func ReadSeat(dir string) (Seat, error) {
	var s Seat
	if err := load(filepath.Join(dir, SeatFile), &s); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Seat{}, err
	}
	return s, nil
}

// Save replaces the file durably.
func (s Seat) Save(dir string) error { return save(filepath.Join(dir, SeatFile), &s) }

// Look takes the traces of a directory: of what is made once and never replaced.
func Look(dir string) (witness.Traces, error) {
	return witness.Look(dir, ".", BoltFile, WALDir, filepath.Join(WALDir, metadb.FileName))
}

// Heard is heard.json: what the other servers said that they have.
type Heard struct {
	Format  int             `json:"format"`
	Servers []witness.Claim `json:"servers"`
	Sum     string          `json:"sum"`
}

func (h *Heard) seal() (*int, int, *string) { return &h.Format, 1, &h.Sum }

// ReadHeard returns what the file has, and nothing if it is missing or damaged.
func ReadHeard(dir string) (Heard, error) {
	var h Heard
	if err := load(filepath.Join(dir, HeardFile), &h); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Heard{}, err
	}
	return h, nil
}

// Save replaces the file durably.
func (h Heard) Save(dir string) error { return save(filepath.Join(dir, HeardFile), &h) }
