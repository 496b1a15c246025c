package raftfix

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/failpoint"
)

// position identifies a log entry that is known to be committed.
type position struct{ index, term uint64 }

// A follower may receive a snapshot although its log extends beyond it, if the
// leader missed its acknowledgements or the snapshot arrives late. The Raft paper
// (figure 13, steps 6 and 7) keeps the entries after a snapshot that matches the
// log: they may have been acknowledged, and this copy may be the one that completes
// their majority. If the log allows no gaps (raft.MonotonicLogStore), hashicorp/raft
// deletes all of it but keeps its cached last index. It would then append after the
// gap, and panic when it applies the missing entries. It also takes the snapshot's
// configuration, even if the server knows a newer one.
//
// Also, if only the entries after the snapshot remain, the library cannot match the
// leader's previous entry, and would be sent the snapshot again.
//
// This file makes sure that no snapshot takes anything away, with any transport.
// receiver.go makes sure that the leader does not insist on one that is rejected here.

var (
	// errOldSnapshot rejects a snapshot that would replace a newer snapshot or
	// configuration.
	errOldSnapshot = errors.New("the snapshot is too old")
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
	end := position{index, term}
	if caller(raftInstall) != "" {
		if err := s.log.checkNoLaterConfiguration(end); err != nil {
			return nil, err
		}
	}
	inner, err := s.SnapshotStore.Create(version, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	return sink{inner, s.log, end}, nil
}

// Open implements raft.SnapshotStore. If Raft cannot load the snapshot that it has
// just received, the server must restart, because its state lags behind store.base.
func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, data, err := s.SnapshotStore.Open(id)
	if err != nil && caller(raftMachine) != "" {
		s.log.failed(err)
	}
	return meta, data, err
}

// checkNoLaterConfiguration rejects a snapshot if the log continues it with a
// configuration. Raft reads only the configurations of entries that are new to it.
func (s *store) checkNoLaterConfiguration(snapshot position) error {
	if conflict, err := s.conflictsWith(snapshot); conflict || err != nil {
		return err // DeleteRange replaces a conflicting log
	}
	for index := snapshot.index + 1; ; index++ {
		var l raft.Log
		switch err := s.LogStore.GetLog(index, &l); {
		case errors.Is(err, raft.ErrLogNotFound):
			return nil
		case err != nil:
			return err
		case l.Type == raft.LogConfiguration:
			return fmt.Errorf("%w: it ends at index %d, and this server has the members of index %d", errOldSnapshot, snapshot.index, index)
		}
	}
}

// conflictsWith reports whether the log has an entry of another term at a position's index.
func (s *store) conflictsWith(p position) (bool, error) {
	var l raft.Log
	err := s.LogStore.GetLog(p.index, &l)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	return err == nil && l.Term != p.term, err
}

// sink writes a snapshot, either the leader's or one of this server's own state. It
// is discarded if the server has a newer one by then. Otherwise Raft would fall back
// on the older index and configuration, and vote as if it had fewer entries than it does.
type sink struct {
	raft.SnapshotSink
	log *store
	end position
}

// Close implements io.Closer.
func (s sink) Close() error {
	s.log.baseMu.Lock()
	defer s.log.baseMu.Unlock()
	if base := s.log.base.Load().index; base > s.end.index {
		return errors.Join(fmt.Errorf("%w: it ends at index %d, and this server has one of index %d", errOldSnapshot, s.end.index, base), s.Cancel())
	}
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.log.base.Store(&s.end)
	return nil
}

// initBase records the position of the snapshot that Raft will start from. If a
// crash has interrupted its installation, initBase deletes the log that it replaces.
func (s *store) initBase(snaps raft.SnapshotStore) error {
	list, err := snaps.List()
	s.base.Store(&position{})
	if err != nil || len(list) == 0 {
		return err
	}
	base := position{list[0].Index, list[0].Term}
	s.base.Store(&base)
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	conflict, err := s.conflictsWith(base)
	if conflict || last < base.index {
		return s.LogStore.DeleteRange(1, last)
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
