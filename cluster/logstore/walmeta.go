package logstore

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
)

// segmentsKey is the stable key for the checksums of the list of segments.
var segmentsKey = []byte("treenode/segments")

// segmentList wraps the library's file of stable values, and adds a checksum to its
// list of segments. The library deletes unlisted segments, so a corrupt list would
// destroy the log. Before a new list is stored, its checksum is stored alongside
// that of the previous list, so one of the two matches at all times.
type segmentList struct {
	metadb.BoltMetaDB
	path    string
	current uint32
}

var _ types.MetaStore = (*segmentList)(nil)

// Load implements types.MetaStore.
func (l *segmentList) Load(dir string) (state types.PersistentState, err error) {
	l.path = dir
	state, l.current, err = l.read()
	return state, err
}

// read returns the stored list and its verified checksum.
func (l *segmentList) read() (state types.PersistentState, sum uint32, err error) {
	state, err = l.BoltMetaDB.Load(l.path)
	if err != nil {
		return state, 0, err
	}
	if len(state.Segments) == 0 {
		if err := checkNoSegments(l.path); err != nil {
			return state, 0, err
		}
	}
	sum, err = checksumOf(state)
	if err != nil {
		return state, 0, err
	}
	return state, sum, l.verify(state, sum)
}

// verify compares the checksum of a list with the stored ones.
func (l *segmentList) verify(state types.PersistentState, sum uint32) error {
	sealed, err := l.GetStable(segmentsKey)
	if err != nil {
		return err
	}
	if sealed == nil {
		if len(state.Segments) > 0 || state.NextSegmentID > 0 {
			return l.corrupt("the checksum of the segment list is missing")
		}
		return nil
	}
	sums, reason := openValue(segmentsKey, sealed)
	switch {
	case reason != "":
		return l.corrupt(reason)
	case len(sums) != 8:
		return l.corrupt(fmt.Sprintf("the checksum record of the segment list has %d bytes, expected 8", len(sums)))
	case binary.BigEndian.Uint32(sums) != sum && binary.BigEndian.Uint32(sums[4:]) != sum:
		return l.corrupt("the checksum of the segment list does not match")
	}
	return nil
}

func (l *segmentList) corrupt(reason string) error {
	return &CorruptError{Path: l.path, Key: string(segmentsKey), Reason: reason}
}

// CommitState implements types.MetaStore.
func (l *segmentList) CommitState(state types.PersistentState) error {
	next, err := checksumOf(state)
	if err != nil {
		return err
	}
	sums := binary.BigEndian.AppendUint32(nil, l.current)
	err = l.SetStable(segmentsKey, sealValue(segmentsKey, binary.BigEndian.AppendUint32(sums, next)))
	if err == nil {
		err = l.BoltMetaDB.CommitState(state)
	}
	if err != nil {
		// bbolt returns some disk errors as plain text, which openWAL would take for corruption.
		return &fs.PathError{Op: "update", Path: filepath.Join(l.path, metadb.FileName), Err: err}
	}
	l.current = next
	return nil
}

func checksumOf(state types.PersistentState) (uint32, error) {
	b, err := json.Marshal(state)
	return crc32.Checksum(b, castagnoli), err
}
