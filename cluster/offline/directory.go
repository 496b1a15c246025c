package offline

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/snapstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/fault"
)

// Directory is a read-only view of a stopped node's data directory. The log is read
// from a copy (see logstore.OpenCopy), which needs that much space in the temporary
// directory. A Directory is not safe for concurrent use.
type Directory struct {
	Path     string
	identity datadir.Identity
	keys     *atrest.Keys
	engine   logstore.Engine
	log      *logstore.Copy
	first    uint64
	last     uint64
	// snapshots is in ascending order of index, and includes corrupt ones.
	snapshots []*directorySnapshot
	diverged  *datadir.Divergence
}

// directorySnapshot is one snapshot in a directory. Raft's meta.json holds the
// fields of raft.SnapshotMeta and a CRC-64 of the state.
type directorySnapshot struct {
	meta struct {
		raft.SnapshotMeta
		CRC []byte
	}
	dir    string
	keys   *atrest.Keys
	key    atrest.Ref // the key that it is encrypted with
	err    error      // why it is unusable
	cached *fsm.View  // set once it has been read
}

// fail returns a *cluster.Error with a formatted message.
func fail(code cluster.Code, err error, format string, args ...any) *cluster.Error {
	return &cluster.Error{Code: code, Message: fmt.Sprintf(format, args...), Err: err}
}

// markDiskFailure marks an error of a file operation as fault.WriteFailed, unless the
// caller has named a wrong directory or key.
func markDiskFailure(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR),
		errors.Is(err, logstore.ErrLocked), errors.As(err, new(*atrest.MissingKeyError)):
		return err
	}
	return fault.Mark(fault.WriteFailed, err)
}

// OpenDirectory opens a data directory with the given encryption keys, which may be
// nil. The error is a *cluster.Error. It has CodeInvalid if path is not a data
// directory, is in use (wrapping logstore.ErrLocked) or needs a missing key
// (wrapping *atrest.MissingKeyError), or if the temporary directory is unusable
// (wrapping logstore.ErrTempDir). It has CodeInternal if the directory is
// corrupt (wrapping *logstore.CorruptError or *datadir.CorruptionError).
func OpenDirectory(path string, keys *atrest.Keys) (*Directory, error) {
	d := &Directory{Path: path, keys: keys}
	if datadir.IsFoundingInterrupted(path) {
		return nil, halfFoundedError(path)
	}
	var err error
	d.identity, err = datadir.ReadAny(path)
	if err != nil {
		if corruption := datadir.AsCorruption(err); corruption != nil {
			return nil, fail(cluster.CodeInternal, corruption, "data directory %s is damaged", path)
		}
		if errors.As(err, new(*fs.PathError)) {
			return nil, fail(cluster.CodeInvalid, markDiskFailure(err), "%s is not a data directory", path)
		}
		return nil, cluster.WrapDirectoryError(err)
	}
	d.diverged, err = datadir.ReadDivergence(path)
	if err != nil {
		return nil, cluster.WrapDirectoryError(err)
	}
	at, engine, err := datadir.LogAt(path, "")
	if err != nil {
		return nil, cluster.WrapDirectoryError(err)
	}
	d.engine = engine
	d.log, err = logstore.OpenCopy(at, engine, keys)
	if err != nil {
		var corrupt *logstore.CorruptError
		switch {
		case errors.Is(err, logstore.ErrTempDir):
			return nil, fail(cluster.CodeInvalid, markDiskFailure(err),
				"the temporary directory %s is unusable; set TMPDIR to a writable directory with room for a copy of the log", os.TempDir())
		case errors.As(err, &corrupt):
			return nil, fail(cluster.CodeInternal, err, "data directory %s is damaged", path)
		case errors.Is(err, fs.ErrNotExist):
			return nil, fail(cluster.CodeInvalid, err, "data directory %s has no log", path)
		}
		return nil, fail(cluster.CodeInvalid, markDiskFailure(err), "data directory %s can't be read", path)
	}
	d.log.Unlink()
	d.first, d.last = d.log.Range()
	if err := d.findSnapshots(); err != nil {
		return nil, errors.Join(fail(cluster.CodeInvalid, markDiskFailure(err), "data directory %s can't be read", path), d.log.Close())
	}
	return d, nil
}

func halfFoundedError(path string) error {
	return fail(cluster.CodeInvalid, nil, "the last step of restoring or recovering %s was interrupted: start the node once with this directory to finish that step", path)
}

// Close removes the copy of the log.
func (d *Directory) Close() error { return d.log.Close() }

func (d *Directory) findSnapshots() error {
	entries, err := os.ReadDir(filepath.Join(d.Path, datadir.SnapshotDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() || filepath.Ext(e.Name()) == ".tmp" { // an incomplete snapshot
			continue
		}
		s := &directorySnapshot{keys: d.keys, dir: filepath.Join(d.Path, datadir.SnapshotDir, e.Name())}
		s.meta.ID = e.Name()
		b, err := os.ReadFile(filepath.Join(s.dir, "meta.json"))
		if err == nil {
			err = json.Unmarshal(b, &s.meta)
		}
		if err == nil {
			s.key, err = snapstore.StateKey(filepath.Join(s.dir, snapstore.StateFile))
			if err == nil {
				if err := d.keys.Require(s.dir, s.key); err != nil {
					return err
				}
			}
		}
		if err != nil && snapstore.Outdated(d.Path, e.Name()) { // a crash interrupted its removal
			continue
		}
		s.err = err
		d.snapshots = append(d.snapshots, s)
	}
	slices.SortFunc(d.snapshots, func(a, b *directorySnapshot) int {
		return cmp.Or(cmp.Compare(a.meta.Index, b.meta.Index), cmp.Compare(a.meta.ID, b.meta.ID))
	})
	return nil
}

// view reads and verifies the snapshot, and caches the result.
func (s *directorySnapshot) view() (*fsm.View, error) {
	if s.err == nil && s.cached == nil {
		s.cached, s.err = s.read()
	}
	return s.cached, s.err
}

func (s *directorySnapshot) read() (*fsm.View, error) {
	f, err := os.Open(filepath.Join(s.dir, snapstore.StateFile))
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	raw := io.TeeReader(f, sum)
	state, err := atrest.Open(raw, s.keys, snapstore.StateContext(s.meta.ID))
	if err != nil {
		return nil, err
	}
	v, err := fsm.ReadSnapshot(state, tree.RunInline)
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(io.Discard, raw); err != nil { // the CRC covers any trailing bytes too
		return nil, err
	}
	if !bytes.Equal(sum.Sum(nil), s.meta.CRC) {
		return nil, errors.New("the snapshot's CRC-64 does not match meta.json, so Raft would reject it")
	}
	if v.Index > s.meta.Index {
		return nil, fmt.Errorf("the snapshot's state is at index %d, but meta.json says %d", v.Index, s.meta.Index)
	}
	return v, nil
}

// oldestState returns the oldest state from which the log can be replayed: a valid
// snapshot, or the empty initial state.
func (d *Directory) oldestState() (index uint64, v *fsm.View, err error) {
	neverWritten := d.first == 0 && len(d.snapshots) == 0
	if d.first == 1 || neverWritten {
		return 0, fsm.New(nil).View(), nil
	}
	for _, s := range d.snapshots {
		if d.first != 0 && s.meta.Index+1 < d.first {
			continue
		}
		if v, err := s.view(); err == nil {
			return s.meta.Index, v, nil
		}
	}
	return 0, nil, fail(cluster.CodeInternal, nil, "%s: no intact snapshot covers the entries before the log, which begins with entry %d", d.Path, d.first)
}

// newestIndex returns the highest index for which the directory can produce a
// state.
func (d *Directory) newestIndex() uint64 {
	end := d.last
	for _, s := range d.snapshots {
		if s.err == nil {
			end = max(end, s.meta.Index)
		}
	}
	return end
}

func (d *Directory) entry(index uint64) (*raft.Log, error) {
	var l raft.Log
	if err := d.log.GetLog(index, &l); err != nil {
		return nil, fail(cluster.CodeInternal, err, "%s: entry %d can't be read", d.Path, index)
	}
	return &l, nil
}

// replay starts with state v at index from, and computes each state up to index to,
// as a node that starts on the directory would: a snapshot takes precedence over
// the result of the entries. It calls visit with each state, and stops if visit
// returns an error.
func (d *Directory) replay(from uint64, v *fsm.View, to uint64, visit func(index uint64, l *raft.Log, v *fsm.View) error) error {
	m := fsm.NewFrom(v)
	for index := from + 1; index <= to; index++ {
		var l *raft.Log
		known := index >= d.first && index <= d.last
		if known {
			var err error
			if l, err = d.entry(index); err != nil {
				return err
			}
			if l.Type == raft.LogCommand {
				if _, err := m.Apply(index, l.Data); err != nil {
					return fail(cluster.CodeInternal, err, "%s: entry %d can't be applied", d.Path, index)
				}
			} else {
				m.Advance(index)
			}
		}
		for _, s := range d.snapshots {
			if s.meta.Index != index {
				continue
			}
			if v, err := s.view(); err == nil {
				m, known = fsm.NewFrom(v), true
			}
		}
		// There are no states between the end of the log and a newer snapshot.
		if known {
			if err := visit(index, l, m.View()); err != nil {
				return err
			}
		}
	}
	return nil
}
