package snapstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
)

const (
	// StateFile is the name of the state file in a snapshot's directory.
	StateFile = "state.bin"
	metaFile  = "meta.json"
	// metaSumFile holds the SHA-256 of meta.json, which contains the index, the
	// term and the configuration but has no checksum of its own.
	metaSumFile = "seal"
	tempSuffix  = ".tmp"

	scrubChunkBytes = 256 << 10
	// scrubBytesPerSecond limits the rate at which Scrub reads.
	scrubBytesPerSecond = 16 << 20

	// retainCount is how many snapshots are retained. With the trailing log
	// entries, it allows falling back past a bad newest snapshot.
	retainCount = 2
)

// Store holds the snapshots on disk. Unlike Raft's own store, it reports all
// corruption instead of silently falling back on an older snapshot, discards a
// snapshot that does not end with its writer's SHA-256, and checksums meta.json.
type Store struct {
	*raft.FileSnapshotStore
	dir string
	// failed is called on corruption, and if a snapshot cannot be opened.
	failed func(error)
	newest atomic.Pointer[Stats] // nil if there is no snapshot
	keys   *atrest.Ring
	// writingMu guards writing, which counts the snapshots being written with each
	// key.
	writingMu sync.Mutex
	writing   map[atrest.Ref]int
	written   atomic.Int64
}

// Open opens the snapshots of a data directory and verifies their metadata. The
// state is verified when it is read; see Scrub. Open fails if a snapshot's key is
// missing.
func Open(dataDir string, log hclog.Logger, keys *atrest.Ring, failed func(error)) (*Store, error) {
	inner, err := raft.NewFileSnapshotStoreWithLogger(dataDir, retainCount, log)
	if err != nil {
		return nil, err
	}
	s := &Store{
		FileSnapshotStore: inner, dir: filepath.Join(dataDir, datadir.SnapshotDir), failed: failed,
		keys: keys, writing: map[atrest.Ref]int{},
	}
	list, err := s.listIDs(true)
	if err == nil {
		err = datadir.KeepPrivate(s.dir)
	}
	if err != nil {
		return nil, err
	}
	for _, id := range list {
		err := s.checkMeta(id, true)
		if err == nil {
			err = s.checkKey(id)
		}
		if err != nil && s.outdated(id) { // a crash interrupted its removal
			err = os.RemoveAll(filepath.Join(s.dir, id))
		}
		if err != nil {
			return nil, err
		}
	}
	if found, err := inner.List(); err == nil && len(found) > 0 {
		s.newest.Store(&Stats{Index: found[0].Index, Bytes: found[0].Size})
	}
	keys.Use("the snapshots", s.keysInUse)
	return s, nil
}

// listIDs returns the IDs of the complete snapshots. If clean is set, it removes
// incomplete ones, which crashes leave behind and Raft never cleans up.
func (s *Store) listIDs(clean bool) ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, e := range entries {
		switch {
		case !e.IsDir():
		case !strings.HasSuffix(e.Name(), tempSuffix):
			ids = append(ids, e.Name())
		case clean:
			if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
				return nil, err
			}
		}
	}
	return ids, nil
}

// outdated reports whether at least retainCount newer snapshots exist. Raft deletes
// such a snapshot file by file, so an error reading it is not corruption.
func (s *Store) outdated(id string) bool {
	list, err := s.listIDs(false)
	if err != nil {
		return false
	}
	newer := 0
	for _, other := range list {
		if slices.Compare(sortKey(id), sortKey(other)) < 0 {
			newer++
		}
	}
	return newer >= retainCount
}

// removeOutdated deletes the outdated snapshots that Raft has left. Raft finds
// snapshots by their metadata, so it never deletes one whose metadata is corrupt.
func (s *Store) removeOutdated() error {
	list, err := s.listIDs(false)
	for _, id := range list {
		if s.outdated(id) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, id)))
		}
	}
	return err
}

// Outdated reports whether a snapshot in the data directory of a stopped node has
// been superseded, and so may be partly deleted.
func Outdated(dataDir, id string) bool {
	return (&Store{dir: filepath.Join(dataDir, datadir.SnapshotDir)}).outdated(id)
}

// sortKey returns the term, index and time in a snapshot ID, by which Raft orders
// snapshots.
func sortKey(id string) []uint64 {
	key := make([]uint64, 3)
	_, _ = fmt.Sscanf(id, "%d-%d-%d", &key[0], &key[1], &key[2]) // all IDs have this form
	return key
}

// Stats describes a snapshot. Index is 0 if there is none.
type Stats struct {
	Index uint64
	Bytes int64
	At    time.Time // zero if an earlier process wrote it
}

// Newest describes the newest snapshot that this process has written or found.
func (s *Store) Newest() Stats {
	if stats := s.newest.Load(); stats != nil {
		return *stats
	}
	return Stats{}
}

// Unfinished returns the path of the state file of a snapshot that is being
// written.
func Unfinished(dataDir, id string) string {
	return filepath.Join(dataDir, datadir.SnapshotDir, id+tempSuffix, StateFile)
}

func (s *Store) path(id, file string) string { return filepath.Join(s.dir, id, file) }

// corruptionError returns the error for a corrupt file of snapshot id. It takes the
// index from the ID.
func (s *Store) corruptionError(id, file, reason string, err error) *datadir.CorruptionError {
	d := &datadir.CorruptionError{Path: s.path(id, file), Reason: reason, Err: err}
	var term uint64
	if _, err := fmt.Sscanf(id, "%d-%d-", &term, &d.Index); err != nil {
		d.Index = 0
	}
	return d
}

// report passes d to the failure callback and returns it.
func (s *Store) report(d *datadir.CorruptionError) *datadir.CorruptionError {
	s.failed(d)
	return d
}

// reportUnlessOutdated reports corruption, unless the snapshot was superseded after
// it was listed.
func (s *Store) reportUnlessOutdated(id string, err error) error {
	if s.outdated(id) {
		return fmt.Errorf("snapshot %s was removed because newer ones exist", id)
	}
	if d := datadir.AsCorruption(err); d != nil {
		return s.report(d)
	}
	return err
}

// Open implements raft.SnapshotStore. The data is verified here against Raft's
// checksum, and again when it is restored.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if err := s.checkMeta(id, false); err != nil {
		return nil, nil, s.reportUnlessOutdated(id, err)
	}
	meta, r, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, s.reportUnlessOutdated(id, s.corruptionError(id, StateFile, "the file can't be opened", err))
	}
	return s.decrypt(meta, r)
}

// Create implements raft.SnapshotStore.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	inner, err := s.FileSnapshotStore.Create(version, index, term, c, configIndex, t)
	if err != nil {
		return nil, errors.Join(err, s.removeUnfinished(term, index))
	}
	err = datadir.KeepPrivate(filepath.Join(s.dir, inner.ID()+tempSuffix))
	if err != nil {
		return nil, errors.Join(err, inner.Cancel())
	}
	k, err := s.newSink(inner, index)
	if err != nil {
		return nil, errors.Join(err, inner.Cancel())
	}
	return k, nil
}

// BytesWritten returns the size of all snapshots written since Open, including unfinished ones.
func (s *Store) BytesWritten() int64 { return s.written.Load() }

// removeUnfinished removes the directory that Raft leaves if it cannot begin a snapshot.
func (s *Store) removeUnfinished(term, index uint64) error {
	names, err := fs.Glob(os.DirFS(s.dir), fmt.Sprintf("%d-%d-*%s", term, index, tempSuffix))
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, name)))
	}
	return err
}

// CheckNoGap returns an error if there is a gap between the newest snapshot and the
// start of the log.
func (s *Store) CheckNoGap(log raft.LogStore) error {
	first, err := log.FirstIndex()
	if err != nil || first <= 1 {
		return err
	}
	list, err := s.List()
	if err != nil {
		return err
	}
	if len(list) == 0 || list[0].Index+1 < first {
		return &datadir.CorruptionError{Path: s.dir, Index: first - 1, Reason: fmt.Sprintf("no snapshot covers the entries before the log, which begins at %d", first)}
	}
	return nil
}
