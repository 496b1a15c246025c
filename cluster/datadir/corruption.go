package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/internal/fault"
)

// CorruptionError reports corruption in a node's data directory. The node stops serving
// from that data; see cluster.Supervise for the recovery.
type CorruptionError struct {
	// Path is the corrupt file, or the log's directory.
	Path string
	// Index is the index of the corrupt log entry or snapshot, or 0 for other
	// files.
	Index  uint64
	Reason string
	Err    error // the underlying error, if any
	// Forgotten means that the directory is intact but may have been rolled back to
	// an older copy.
	Forgotten bool
}

// Error implements error.
func (e *CorruptionError) Error() string {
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
func (e *CorruptionError) Unwrap() error { return e.Err }

// AsCorruption returns the corruption that err reports, or nil if it reports none.
func AsCorruption(err error) *CorruptionError {
	if fault.IsOutOfFiles(err) {
		return nil
	}
	if damageErr, ok := errors.AsType[*CorruptionError](err); ok {
		return damageErr
	}
	if corrupt, ok := errors.AsType[*logstore.CorruptError](err); ok {
		reason := corrupt.Reason
		if corrupt.Key != "" {
			reason = fmt.Sprintf("stable value %q: %s", corrupt.Key, reason)
		}
		return &CorruptionError{Path: corrupt.Path, Index: corrupt.Index, Reason: reason, Err: corrupt.Err}
	}
	return nil
}

// Mark is the content of damage.json: the corruption that was found, and the
// progress of its quarantine. While the file exists, no data in the directory is
// used. Without it, a restart would forget corruption in the middle of the log
// until the next scrub.
type Mark struct {
	Format int       `json:"format"`
	Path   string    `json:"path"`
	Index  uint64    `json:"index,omitempty"`
	Reason string    `json:"reason"`
	Found  time.Time `json:"found"`
	// Forgotten is CorruptionError.Forgotten.
	Forgotten bool `json:"forgotten,omitempty"`
	// Aside is the quarantine directory. Instance and ClusterID identify the
	// replacement server and its cluster. All are empty until the other members
	// have agreed to continue without the old server.
	Aside     string `json:"aside,omitempty"`
	Instance  string `json:"instance,omitempty"`
	ClusterID string `json:"cluster_id,omitempty"`
	Sum       string `json:"sum"`
}

func (m *Mark) envelopeFields() (*int, int, *string) { return &m.Format, 1, &m.Sum }

// Err returns the recorded corruption as an error.
func (m Mark) Err() *CorruptionError {
	return &CorruptionError{Path: m.Path, Index: m.Index, Reason: m.Reason, Forgotten: m.Forgotten}
}

// Save replaces the mark durably.
func (m Mark) Save(dir string) error { return save(filepath.Join(dir, MarkFile), &m) }

// ReadMark returns the directory's mark, or nil if there is none. A corrupt mark
// still counts as a mark, and the quarantine starts over.
func ReadMark(dir string) (*Mark, error) {
	path := filepath.Join(dir, MarkFile)
	m := new(Mark)
	switch err := load(path, m); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.As(err, new(*CorruptionError)):
		return &Mark{Path: path, Reason: "this file records earlier damage to the data directory, and its own checksum does not match", Found: time.Now().UTC()}, nil
	case err != nil:
		return nil, err
	}
	return m, nil
}

// LeaveMark records corruption for the next start, unless a mark already exists.
func LeaveMark(dir string, d *CorruptionError) error {
	if known, err := ReadMark(dir); err != nil || known != nil {
		return err
	}
	reason := d.Reason
	if d.Err != nil {
		reason += ": " + d.Err.Error()
	}
	return Mark{Path: d.Path, Index: d.Index, Reason: reason, Found: time.Now().UTC(), Forgotten: d.Forgotten}.Save(dir)
}
