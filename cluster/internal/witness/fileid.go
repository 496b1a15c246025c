package witness

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// Traces maps file names to their identity on disk, which changes when a file is
// copied.
type Traces map[string]Trace

// Trace identifies one file. Born is its creation time in Unix nanoseconds, or 0 if
// the file system does not record one.
type Trace struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born,omitempty"`
}

// FileIdentities returns the identities of the named files in dir; "." is dir itself. Missing
// files are omitted.
func FileIdentities(dir string, names ...string) (Traces, error) {
	all := Traces{}
	for _, name := range names {
		t, err := statTrace(filepath.Join(dir, name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		default:
			all[name] = t
		}
	}
	return all, nil
}

// Moved returns the names of the files that were copied or restored since t was
// taken: those that are in both t and now with different identities.
func (t Traces) Moved(now Traces) []string {
	var moved []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		before := t[name]
		after, ok := now[name]
		switch {
		case !ok, before == after:
		case before.Born != 0 && after.Born != 0 && before.Born != after.Born,
			(before.Born == 0 || after.Born == 0) && before.Inode != after.Inode:
			moved = append(moved, name)
		}
	}
	return moved
}
