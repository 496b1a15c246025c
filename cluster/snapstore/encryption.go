package snapstore

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/fsm"
)

// In an encrypted snapshot, the state file holds an atrest stream. The other files
// are unchanged. Raft's CRC-64 and the seal cover the bytes on disk, so corruption
// is detected without the key, while the state's own SHA-256 is inside the
// encrypted data. A node that receives a snapshot from this one gets the decrypted
// state.

// StateContext returns the encryption context that binds a state file to its
// snapshot ID, and thus to its term and index.
func StateContext(id string) string { return "snapshot " + id }

// StateKey returns a reference to the key with which the state file at path is
// encrypted.
func StateKey(path string) (atrest.Ref, error) {
	f, err := os.Open(path)
	if err != nil {
		return atrest.Ref{}, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	header := make([]byte, atrest.MaxStreamHeaderLen)
	n, err := io.ReadFull(f, header)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return atrest.Ref{}, err
	}
	ref, _, _, err := atrest.ParseStreamHeader(header[:n])
	return ref, err
}

// stateReader reads a snapshot's decrypted state.
type stateReader struct {
	io.Reader
	io.Closer
}

// openState opens a snapshot's state file, decrypting it if necessary.
func openState(path, id string, keys *atrest.Keys) (io.ReadCloser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	r, err := atrest.Open(f, keys, StateContext(id))
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return stateReader{r, f}, nil
}

// checkKey returns an error if a snapshot's key is missing or cannot be determined.
func (s *Store) checkKey(id string) error {
	path := s.path(id, StateFile)
	ref, err := StateKey(path)
	if err != nil {
		return s.corruptionError(id, StateFile, "the file can't be read", err)
	}
	return s.keys.Keys().Require(path, ref)
}

// decrypt wraps a snapshot that Raft's store has opened so that it yields the
// decrypted state, and adjusts its size to match.
func (s *Store) decrypt(meta *raft.SnapshotMeta, r io.ReadCloser) (*raft.SnapshotMeta, io.ReadCloser, error) {
	path := s.path(meta.ID, StateFile)
	info, err := os.Stat(path)
	var state io.Reader
	if err == nil {
		state, err = atrest.Open(r, s.keys.Keys(), StateContext(meta.ID))
	}
	if decrypter, ok := state.(*atrest.Reader); err == nil && ok {
		meta.Size, ok = decrypter.PlainSize(info.Size())
		if !ok {
			err = s.corruptionError(meta.ID, StateFile, "the file is truncated", nil)
		}
	}
	if err == nil {
		return meta, stateReader{state, r}, nil
	}
	missing := new(atrest.MissingKeyError)
	switch {
	case errors.As(err, &missing):
		missing.Path = path
	case errors.Is(err, fs.ErrNotExist) && s.outdated(meta.ID):
		return nil, nil, errors.Join(err, r.Close())
	default:
		err = s.corruptionError(meta.ID, StateFile, "the file can't be opened", err)
	}
	s.failed(err)
	return nil, nil, errors.Join(err, r.Close())
}

// newSink wraps inner, with encryption if there is an active key.
func (s *Store) newSink(inner raft.SnapshotSink, index uint64) (*sink, error) {
	k := &sink{SnapshotSink: inner, store: s, sum: fsm.NewSnapshotSum(), index: index}
	key := s.acquireKey()
	if key == nil {
		return k, nil
	}
	k.key = key.Ref()
	var err error
	k.encrypter, err = atrest.NewWriter(inner, key, StateContext(inner.ID()))
	if err != nil {
		k.releaseKey()
		return nil, err
	}
	return k, nil
}

// acquireKey returns the key for a new snapshot, and marks it as in use until
// releaseKey.
func (s *Store) acquireKey() *atrest.Key {
	s.writingMu.Lock()
	defer s.writingMu.Unlock()
	key := s.keys.Keys().Active()
	if key != nil {
		s.writing[key.Ref()]++
	}
	return key
}

// releaseKey is called once the snapshot is on disk or has been abandoned.
func (k *sink) releaseKey() {
	if k.done {
		return
	}
	k.done = true
	if k.key.IsPlain() {
		return
	}
	k.store.writingMu.Lock()
	defer k.store.writingMu.Unlock()
	if k.store.writing[k.key]--; k.store.writing[k.key] == 0 {
		delete(k.store.writing, k.key)
	}
}

// keysInUse returns the keys of all snapshots, including those being written.
func (s *Store) keysInUse() []atrest.Ref {
	var refs []atrest.Ref
	s.writingMu.Lock()
	for ref := range s.writing {
		refs = append(refs, ref)
	}
	s.writingMu.Unlock()
	list, err := s.listIDs(false)
	if err != nil {
		return refs // no snapshots exist, or the scrub will report the error
	}
	for _, id := range list {
		if ref, err := StateKey(s.path(id, StateFile)); err == nil {
			refs = append(refs, ref)
		}
	}
	return refs
}
