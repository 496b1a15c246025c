package snapstore

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/fsm"
)

// sink is a snapshot that is being written.
type sink struct {
	raft.SnapshotSink
	store     *Store
	sum       *fsm.SnapshotSum
	key       atrest.Ref
	encrypter *atrest.Writer // nil without encryption
	done      bool

	index uint64
	bytes int64
}

// Write implements io.Writer.
func (k *sink) Write(b []byte) (n int, err error) {
	if k.encrypter != nil {
		n, err = k.encrypter.Write(b)
	} else {
		n, err = k.SnapshotSink.Write(b)
	}
	k.bytes += int64(n)
	k.store.written.Add(int64(n))
	_, _ = k.sum.Write(b[:n]) // never fails
	return n, err
}

// Close implements io.Closer. It stores the snapshot completely or not at all.
func (k *sink) Close() error {
	if k.done {
		return nil
	}
	err := k.sum.Check()
	if err == nil && k.encrypter != nil {
		err = k.encrypter.Close()
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	defer k.releaseKey()
	failpoint.Reach(failpoint.SnapshotWritten)
	if err := k.store.endSink(k.ID(), k.SnapshotSink.Close); err != nil {
		return err
	}
	failpoint.Reach(failpoint.SnapshotUnsealed)
	if err := k.store.checkMeta(k.ID(), true); err != nil {
		return err
	}
	failpoint.Reach(failpoint.SnapshotPlaced)
	k.store.newest.Store(&Stats{Index: k.index, Bytes: k.bytes, At: time.Now()})
	return k.store.removeOutdated()
}

// Cancel implements raft.SnapshotSink.
func (k *sink) Cancel() error {
	if k.done {
		return nil
	}
	defer k.releaseKey()
	return k.store.endSink(k.ID(), k.SnapshotSink.Cancel)
}

// endSink calls end, which is Close or Cancel of Raft's sink, and frees the space of a
// snapshot that is not in place afterwards. After a write error, Raft leaves the state
// file open, so removing it without truncating it would keep the disk full.
func (s *Store) endSink(id string, end func() error) error {
	temp := s.path(id+tempSuffix, "")
	state, err := os.OpenFile(s.path(id+tempSuffix, StateFile), os.O_WRONLY, 0)
	if err != nil {
		return errors.Join(err, end(), os.RemoveAll(temp))
	}
	err = end()
	if _, statErr := os.Lstat(s.path(id, "")); errors.Is(statErr, fs.ErrNotExist) {
		err = errors.Join(err, state.Truncate(0), os.RemoveAll(temp))
	}
	return errors.Join(err, state.Close())
}
