package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// corruption describes what was done to one file.
type corruption struct {
	what string // description
	file string // relative to the data directory; empty if there was no suitable file
	// index is the index of the corrupted entry or snapshot, if known.
	index uint64
	// used is set if the node is certain to read the corrupted data.
	used bool
	// up is set if the node was running.
	up bool
}

// corruptFunc corrupts the file at path.
type corruptFunc func(r *run, path string) (corruption, error)

func isSnapshot(path string) bool {
	return strings.HasPrefix(path, "snapshots") && !strings.Contains(path, ".tmp")
}

func isLog(path string) bool {
	return !strings.HasPrefix(path, "snapshots") && (strings.HasSuffix(path, ".wal") || strings.HasSuffix(path, ".bolt") || strings.HasSuffix(path, "raft.db"))
}

func isMetadata(path string) bool {
	return !strings.HasPrefix(path, "snapshots") && !isLog(path)
}

// isIrreplaceable reports whether path is metadata that a node cannot regenerate.
func isIrreplaceable(path string) bool {
	return path == identityFile || filepath.Base(path) == "wal-meta.db"
}

// snapshotIndex returns the index of the snapshot that a file belongs to, or 0.
func snapshotIndex(path string) (index uint64) {
	var term uint64
	if _, err := fmt.Sscanf(filepath.Base(filepath.Dir(path)), "%d-%d-", &term, &index); err != nil {
		return 0
	}
	return index
}

// regularFiles lists a node's files relative to dir, skipping quarantined directories.
func regularFiles(dir string) ([]string, error) {
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && strings.HasPrefix(d.Name(), quarantinePrefix) {
			return fs.SkipDir
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		below, err := filepath.Rel(dir, path)
		files = append(files, below)
		return err
	})
	return files, err
}

// entry is the position of an entry's sealed record in a log segment.
type entry struct {
	index    uint64
	from, to int
}

// A log segment's frame is kind(1) zero(3) length(4), the payload, and padding.
const (
	fileHeaderBytes  = 32
	frameHeaderBytes = 8
	entryFrame       = 1
	commitFrame      = 3
)

// entriesOf parses a log segment and returns its entries and the end offsets of its batches.
func entriesOf(path string, b []byte) (entries []entry, batches []int) {
	var next uint64
	if _, err := fmt.Sscanf(filepath.Base(path), "%d-", &next); err != nil {
		return nil, nil
	}
	for at := fileHeaderBytes; at+frameHeaderBytes <= len(b); {
		length := int(binary.LittleEndian.Uint32(b[at+4:]))
		record := at + frameHeaderBytes
		switch {
		case b[at] == commitFrame:
			at = record
			batches = append(batches, at)
			continue
		case b[at] != entryFrame || record+length > len(b):
			return entries, batches
		}
		// A record is index, term, kind and length, followed by the sealed data.
		var head [4]uint64
		from := record
		for i := range head {
			var n int
			head[i], n = binary.Uvarint(b[from:])
			if n <= 0 {
				return entries, batches
			}
			from += n
		}
		to := from + int(head[3]) //nolint:gosec // compared with the frame's end below
		if head[0] != next || to < from || to > record+length {
			return entries, batches
		}
		entries = append(entries, entry{next, from, to})
		next++
		at = record + (length+frameHeaderBytes-1)/frameHeaderBytes*frameHeaderBytes
	}
	return entries, batches
}

// flipEntry flips bits in one log entry. It skips the newest quarter, which a new leader may truncate
// before the corruption is noticed.
func flipEntry(r *run, path string) (corruption, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return corruption{}, err
	}
	entries, _ := entriesOf(path, b)
	if entries = entries[:(len(entries)+1)*3/4]; len(entries) == 0 {
		return flip(r, path)
	}
	e := entries[r.rng.IntN(len(entries))]
	w, err := flipIn(r, path, b, e.from, e.to)
	w.index, w.used = e.index, true
	w.what += fmt.Sprintf(" entry %d of", e.index)
	return w, err
}

// flip flips bits in the written part of a file.
func flip(r *run, path string) (corruption, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return corruption{}, err
	}
	used := len(trimPadding(b))
	if used == 0 {
		return corruption{what: "nothing to flip in"}, nil
	}
	return flipIn(r, path, b, 0, used)
}

// flipIn flips one to three bits of a part of a file.
func flipIn(r *run, path string, b []byte, from, to int) (corruption, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return corruption{}, err
	}
	action := "flipped"
	for _, at := range r.rng.Perm(to - from)[:min(1+r.rng.IntN(3), to-from)] {
		at, bit := from+at, r.rng.IntN(8)
		b[at] ^= 1 << bit
		if _, err := f.WriteAt(b[at:at+1], int64(at)); err != nil {
			return corruption{}, errors.Join(err, f.Close())
		}
		action += fmt.Sprintf(" bit %d of byte %d,", bit, at)
	}
	return corruption{what: fmt.Sprintf("%s of %d used, in", action, len(trimPadding(b)))}, f.Close()
}

// trimPadding strips a log segment's preallocated space.
func trimPadding(b []byte) []byte { return bytes.TrimRight(b, "\x00") }

// truncate cuts off the end of a file's written part. A log's last batch may be unacknowledged, but all
// earlier ones were acknowledged.
func truncate(r *run, path string) (corruption, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return corruption{}, err
	}
	used := len(trimPadding(b))
	left := r.rng.IntN(max(used, 1))
	w := corruption{what: fmt.Sprintf("%d bytes left of %d used, of", left, used)}
	if _, batches := entriesOf(path, b); len(batches) > 1 {
		w.used = left < batches[len(batches)-2]
	}
	return w, os.Truncate(path, int64(left))
}

func remove(_ *run, path string) (corruption, error) {
	return corruption{what: "deleted", used: strings.HasSuffix(path, ".wal")}, os.Remove(path)
}
