package snapstore

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
)

// Raft deletes a snapshot file by file once two newer ones exist, possibly during a
// read or before a crash. Missing files of such a snapshot are not corruption;
// those of other snapshots are.
func TestRemovedSnapshotIsNotCorruption(t *testing.T) {
	dir := t.TempDir()
	var reported []error
	open := func() (*Store, error) {
		return Open(dir, hclog.NewNullLogger(), atrest.NewRing(nil), func(err error) { reported = append(reported, err) })
	}
	s, err := open()
	if err != nil {
		t.Fatal(err)
	}
	add := func(index uint64) string {
		t.Helper()
		sink, err := s.FileSnapshotStore.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err == nil {
			err = sink.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		return sink.ID()
	}
	old := add(9) // sorts before 10 as a number, but not as a string
	add(10)
	newest := add(11)
	if list, err := s.listIDs(false); err != nil || slices.Contains(list, old) || len(list) != retainCount {
		t.Fatalf("snapshots %v, %v", list, err)
	}

	var corruption *datadir.CorruptionError
	leavePartial := func() {
		t.Helper()
		if err := os.MkdirAll(s.path(old, ""), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := s.Open(old); err == nil || errors.As(err, &corruption) {
		t.Errorf("a removed snapshot: %v", err)
	}
	leavePartial()
	if _, _, err := s.Open(old); err == nil || errors.As(err, &corruption) {
		t.Errorf("one that is being removed: %v", err)
	}
	if err := s.Scrub(t.Context()); errors.As(err, &corruption) && corruption.Index == 9 {
		t.Errorf("the search for damage: %v", err)
	}
	if _, err := open(); err != nil {
		t.Errorf("the next start: %v", err)
	}
	if _, err := os.Stat(s.path(old, "")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the next start leaves what was being removed: %v", err)
	}

	reported = nil
	if err := os.Remove(s.path(newest, metaFile)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Open(newest); !errors.As(err, &corruption) || len(reported) != 1 {
		t.Errorf("the newest without a file: %v, told %v", err, reported)
	}
	if _, err := open(); !errors.As(err, &corruption) || corruption.Index != 11 {
		t.Errorf("the next start: %v", err)
	}
}

// Raft skips a snapshot whose metadata it cannot parse, also when it deletes old ones.
// If newer snapshots supersede it before Scrub runs, it must not stay on disk.
func TestOutdatedCorruptSnapshotIsRemoved(t *testing.T) {
	s, err := Open(t.TempDir(), hclog.NewNullLogger(), atrest.NewRing(nil), func(err error) { t.Errorf("reported: %v", err) })
	if err != nil {
		t.Fatal(err)
	}
	add := func(index uint64) string {
		t.Helper()
		sink, err := s.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err == nil {
			err = errors.Join(fsm.New(nil).View().WriteSnapshot(sink), sink.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		return sink.ID()
	}
	corrupt := add(10)
	if err := os.WriteFile(s.path(corrupt, metaFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	second := add(11)
	if list, err := s.listIDs(false); err != nil || !slices.Equal(list, []string{corrupt, second}) {
		t.Fatalf("before it is outdated: snapshots %v, %v", list, err)
	}
	third := add(12)
	if list, err := s.listIDs(false); err != nil || !slices.Equal(list, []string{second, third}) {
		t.Errorf("after it is outdated: snapshots %v, %v", list, err)
	}
}
