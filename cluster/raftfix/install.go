package raftfix

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/failpoint"
)

// position identifies a log entry that is known to be committed.
type position struct{ index, term uint64 }

// A follower may receive a snapshot although its log extends beyond it, if the
// leader missed its acknowledgements. The Raft paper (figure 13, steps 6 and 7)
// keeps the entries after a snapshot that matches the log: they may have been
// acknowledged, and this copy may be the one that completes their majority. If the
// log allows no gaps (raft.MonotonicLogStore), hashicorp/raft deletes all of it but
// keeps its cached last index. It would then append after the gap, and panic when
// it applies the missing entries.
//
// Also, if only the entries after the snapshot remain, the library cannot match the
// leader's previous entry, and would be sent the snapshot again.

var (
	// errOldSnapshot rejects a leader's snapshot that would leave a gap before the
	// log.
	errOldSnapshot = errors.New("the leader's snapshot is too old: it ends before the first entry of this server's log")
	// ErrLogReplaced stops a node whose log conflicted with the leader's snapshot
	// and was deleted. Raft must restart to see the log's new end.
	ErrLogReplaced = errors.New("replaced a conflicting log with the leader's snapshot")
)

// snapshotStore wraps the snapshot store that Raft uses.
type snapshotStore struct {
	raft.SnapshotStore
	log *store
}

// Create implements raft.SnapshotStore.
func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if caller(raftInstall) == "" {
		inner, err := s.SnapshotStore.Create(version, index, term, c, configIndex, t)
		if err != nil {
			return nil, err
		}
		return localSink{inner, s.log, index}, nil
	}
	first, err := s.log.FirstIndex()
	if err != nil {
		return nil, err
	}
	if first > index+1 {
		return nil, fmt.Errorf("%w (the snapshot ends at index %d, and the log starts at %d)", errOldSnapshot, index, first)
	}
	inner, err := s.SnapshotStore.Create(version, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	return receivedSink{inner, s.log, position{index, term}}, nil
}

// receivedSink writes a snapshot that was sent by the leader.
type receivedSink struct {
	raft.SnapshotSink
	log *store
	at  position
}

// Close implements io.Closer.
func (i receivedSink) Close() error {
	err := i.SnapshotSink.Close()
	if err == nil {
		i.log.base.Store(&i.at)
	}
	return err
}

// localSink writes a snapshot of this server's own state. It is discarded if a
// newer one from the leader is installed first; otherwise Raft would fall back on
// the older index and vote as if it had fewer entries than it does.
type localSink struct {
	raft.SnapshotSink
	log   *store
	index uint64
}

// Close implements io.Closer.
func (o localSink) Close() error {
	if base := o.log.base.Load().index; base > o.index {
		return errors.Join(fmt.Errorf("the snapshot at index %d is older than the one at index %d, which arrived in the meantime", o.index, base), o.Cancel())
	}
	return o.SnapshotSink.Close()
}

// initBase records the position of the snapshot that Raft will start from.
func (s *store) initBase(snaps raft.SnapshotStore) error {
	list, err := snaps.List()
	s.base.Store(&position{})
	if err == nil && len(list) > 0 {
		s.base.Store(&position{list[0].Index, list[0].Term})
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (s *store) DeleteRange(lo, hi uint64) error {
	if caller(raftInstall) == "" {
		return s.LogStore.DeleteRange(lo, hi)
	}
	failpoint.Reach(failpoint.SnapshotInstalled)
	base := *s.base.Load()
	if hi < base.index {
		return s.LogStore.DeleteRange(lo, hi)
	}
	var l raft.Log
	switch err := s.LogStore.GetLog(base.index, &l); {
	case err == nil && l.Term == base.term, errors.Is(err, raft.ErrLogNotFound) && lo == base.index+1:
		return nil
	case err != nil:
		s.abort(err)
		return err
	}
	err := s.LogStore.DeleteRange(lo, hi)
	if err == nil {
		err = ErrLogReplaced
	}
	s.abort(err)
	return err
}
