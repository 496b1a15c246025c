package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/treenode/treenode/cluster/logstore"
)

// DamageError is damage found in what a node keeps on disk. A node that meets it
// never serves from that directory again; see cluster.Supervise for what becomes of
// it.
type DamageError struct {
	// Path is the damaged file, or the directory of the log.
	Path string
	// Index is the damaged entry of the log, or the index of the damaged
	// snapshot. 0 when the damage is elsewhere.
	Index  uint64
	Reason string
	Err    error // the cause, if there is one
	// Forgotten is whether the directory is whole, but may be an older copy of itself.
	Forgotten bool
}

// Error implements error.
func (e *DamageError) Error() string {
	s := e.Path + " is damaged"
	if e.Forgotten {
		s = e.Path + " may not be used"
	}
	if e.Index != 0 {
		s += fmt.Sprintf(" at index %d", e.Index)
	}
	if s += ": " + e.Reason; e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

// DamageIn returns the damage that an error is about, or nil.
func DamageIn(err error) *DamageError {
	var damage *DamageError
	if errors.As(err, &damage) {
		return damage
	}
	var corrupt *logstore.CorruptError
	if errors.As(err, &corrupt) {
		reason := corrupt.Reason
		if corrupt.Key != "" {
			reason = fmt.Sprintf("stable value %q: %s", corrupt.Key, reason)
		}
		return &DamageError{Path: corrupt.Path, Index: corrupt.Index, Reason: reason, Err: corrupt.Err}
	}
	return nil
}

// Mark is damage.json: what was found, and how far setting the directory aside
// has come. While it is there, nothing in the directory is used. Damage in the
// middle of the log would otherwise be forgotten by a restart until the next
// scrub came by.
type Mark struct {
	Format int       `json:"format"`
	Path   string    `json:"path"`
	Index  uint64    `json:"index,omitempty"`
	Reason string    `json:"reason"`
	Found  time.Time `json:"found"`
	// Forgotten is DamageError.Forgotten.
	Forgotten bool `json:"forgotten,omitempty"`
	// Aside is the directory that all is moved to, Instance that of the server
	// which is to take the place, ClusterID where it belongs. They are empty
	// until the others have agreed to do without the old one.
	Aside     string `json:"aside,omitempty"`
	Instance  string `json:"instance,omitempty"`
	ClusterID string `json:"cluster_id,omitempty"`
	Sum       string `json:"sum"`
}

func (m *Mark) seal() (*int, int, *string) { return &m.Format, 1, &m.Sum }

// Damage is what was found.
func (m Mark) Damage() *DamageError {
	return &DamageError{Path: m.Path, Index: m.Index, Reason: m.Reason, Forgotten: m.Forgotten}
}

// Save replaces the mark durably.
func (m Mark) Save(dir string) error { return save(filepath.Join(dir, MarkFile), &m) }

// ReadMark returns the mark of a directory, or nil if there is none. One that
// is damaged itself is a mark too: it starts from the beginning.
func ReadMark(dir string) (*Mark, error) {
	path := filepath.Join(dir, MarkFile)
	m := new(Mark)
	switch err := load(path, m); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.As(err, new(*DamageError)):
		return &Mark{Path: path, Reason: "it does not have its checksum; something in its directory was damaged before", Found: time.Now().UTC()}, nil
	case err != nil:
		return nil, err
	}
	return m, nil
}

// LeaveMark makes the damage known to the next start, if nothing has yet.
func LeaveMark(dir string, d *DamageError) error {
	if known, err := ReadMark(dir); err != nil || known != nil {
		return err
	}
	reason := d.Reason
	if d.Err != nil {
		reason += ": " + d.Err.Error()
	}
	return Mark{Path: d.Path, Index: d.Index, Reason: reason, Found: time.Now().UTC(), Forgotten: d.Forgotten}.Save(dir)
}
