package raftfix

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A bootstrap that was interrupted between its two writes can be repeated. A server
// that has voted or has an entry keeps its term.
func TestInterruptedBootstrapIsReset(t *testing.T) {
	for _, c := range []struct {
		name     string
		before   func(*raft.InmemStore) error
		hasState bool
	}{
		{"nothing", func(*raft.InmemStore) error { return nil }, false},
		{"a term", func(s *raft.InmemStore) error { return s.SetUint64([]byte(KeyTerm), 1) }, false},
		{"a vote", func(s *raft.InmemStore) error {
			if err := s.SetUint64([]byte(keyLastVoteTerm), 1); err != nil {
				return err
			}
			return s.SetUint64([]byte(KeyTerm), 1)
		}, true},
		{"an entry", func(s *raft.InmemStore) error {
			if err := s.StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil {
				return err
			}
			return s.SetUint64([]byte(KeyTerm), 1)
		}, true},
	} {
		store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		if err := c.before(store); err != nil {
			t.Fatal(err)
		}
		if err := UndoPartialBootstrap(Storage{Log: store, Stable: store, Snapshots: snaps}); err != nil {
			t.Fatalf("%s: UndoPartialBootstrap() = %v, want nil", c.name, err)
		}
		if has, err := raft.HasExistingState(store, store, snaps); err != nil || has != c.hasState {
			t.Errorf("%s: state %t, %v; want %t", c.name, has, err, c.hasState)
		}
	}
}

// A server may have a snapshot but no entries, and may never have voted.
func TestServerWithDataKeepsItsTerm(t *testing.T) {
	for _, data := range []string{"an entry", "a snapshot"} {
		store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		must(t, store.SetUint64([]byte(KeyTerm), 7))
		if data == "an entry" {
			must(t, store.StoreLog(&raft.Log{Index: 1, Term: 1}))
		} else {
			_, err := snaps.Create(raft.SnapshotVersionMax, 5, 1, raft.Configuration{}, 1, nil)
			must(t, err)
		}
		must(t, UndoPartialBootstrap(Storage{Log: store, Stable: store, Snapshots: snaps}))
		if term, err := store.GetUint64([]byte(KeyTerm)); term != 7 || err != nil {
			t.Errorf("with %s: got term %d and the error %v, want term 7", data, term, err)
		}
	}
}
