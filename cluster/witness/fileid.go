package witness

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// Traces are what a directory is known by on its disk: of each of some files what
// changes when it is copied.
type Traces map[string]Trace

// Trace is of a file. Born is when it was made, in nanoseconds since 1970; 0 where
// the file system does not tell.
type Trace struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born,omitempty"`
}

// Look takes the traces of files of a directory; "." is the directory itself. Files
// that are not there have none.
func Look(dir string, names ...string) (Traces, error) {
	all := Traces{}
	for _, name := range names {
		t, err := look(filepath.Join(dir, name))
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

// Moved returns the names of what was copied, or put back, since the traces were
// taken: what both know and has changed.
func (t Traces) Moved(now Traces) []string {
	var moved []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		was := t[name]
		is, ok := now[name]
		switch {
		case !ok, was == is:
		case was.Born != 0 && is.Born != 0 && was.Born != is.Born,
			(was.Born == 0 || is.Born == 0) && was.Inode != is.Inode:
			moved = append(moved, name)
		}
	}
	return moved
}
