package snapstore

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
)

// storeWith returns a store that was sent state as its snapshot at index 10, and the result of that.
func storeWith(t *testing.T, state []byte, failed func(error)) (s *Store, id string, err error) {
	t.Helper()
	s, err = Open(t.TempDir(), hclog.NewNullLogger(), atrest.NewRing(nil), failed)
	if err != nil {
		t.Fatal(err)
	}
	sink, err := s.Create(raft.SnapshotVersionMax, 10, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = sink.Write(state)
	return s, sink.ID(), errors.Join(err, sink.Close())
}

func emptyState(t *testing.T) []byte {
	t.Helper()
	var state bytes.Buffer
	if err := fsm.New(nil).View().WriteSnapshot(&state); err != nil {
		t.Fatal(err)
	}
	return state.Bytes()
}

// Raft truncates the log once a snapshot is stored, so an incomplete one must not be.
func TestIncompleteSnapshotIsDiscarded(t *testing.T) {
	state := emptyState(t)
	s, _, err := storeWith(t, state[:len(state)-1], nil)
	if err == nil {
		t.Error("Close() succeeded, want an error")
	}
	if got, err := s.List(); err != nil || len(got) > 0 {
		t.Errorf("List() = %v, %v; want no snapshot", got, err)
	}
}

func TestChangedSnapshotIsReported(t *testing.T) {
	for file, change := range map[string]func([]byte) []byte{
		metaFile:  func(b []byte) []byte { return bytes.Replace(b, []byte(`"Index":10`), []byte(`"Index":11`), 1) },
		StateFile: func(b []byte) []byte { return append(b[:len(b)-1], ^b[len(b)-1]) },
	} {
		reports := 0
		s, id, err := storeWith(t, emptyState(t), func(error) { reports++ })
		if err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(s.path(id, file))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(s.path(id, file), change(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := s.Open(id); datadir.AsCorruption(err) == nil || reports != 1 {
			t.Errorf("%s: Open() = %v after %d reports, want corruption and 1", file, err, reports)
		}
		if err := s.Scrub(t.Context()); datadir.AsCorruption(err) == nil || reports != 2 {
			t.Errorf("%s: Scrub() = %v after %d reports, want corruption and 2", file, err, reports)
		}
	}
}

func TestCoverFindsGapOfOneEntry(t *testing.T) {
	for _, c := range []struct {
		snapshot bool // at index 10
		first    uint64
		wantGap  bool
	}{{false, 1, false}, {false, 2, true}, {true, 11, false}, {true, 12, true}} {
		s, id, err := storeWith(t, emptyState(t), nil)
		if !c.snapshot {
			err = errors.Join(err, os.RemoveAll(s.path(id, "")))
		}
		log := raft.NewInmemStore()
		if err := errors.Join(err, log.StoreLog(&raft.Log{Index: c.first})); err != nil {
			t.Fatal(err)
		}
		if err := s.CheckNoGap(log); (err != nil) != c.wantGap {
			t.Errorf("%+v: CheckNoGap() = %v, want a gap: %t", c, err, c.wantGap)
		}
	}
}

// Scrub reads past the first snapshot, and past the first chunk of each.
func TestScrubChecksEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, err := storeWith(t, emptyState(t), func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		large := append(emptyState(t), make([]byte, scrubChunkBytes)...)
		sum := sha256.Sum256(large)
		large = append(large, sum[:]...)
		sink, err := s.Create(raft.SnapshotVersionMax, 11, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write(large)
		if err := errors.Join(err, sink.Close(), s.Scrub(t.Context())); err != nil {
			t.Fatalf("with intact snapshots: got %v, want nil", err)
		}
		large[scrubChunkBytes]++
		if err := os.WriteFile(s.path(sink.ID(), StateFile), large, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := datadir.AsCorruption(s.Scrub(t.Context())); got == nil || got.Index != 11 {
			t.Errorf("Scrub() = %v, want corruption at index 11", got)
		}
	})
}
