package replica

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

// emptyStore accepts entries and returns none, so that GetLog shows what is cached.
type emptyStore struct{ raft.LogStore }

func (emptyStore) StoreLogs([]*raft.Log) error      { return nil }
func (emptyStore) DeleteRange(uint64, uint64) error { return nil }
func (emptyStore) GetLog(uint64, *raft.Log) error   { return raft.ErrLogNotFound }

func TestLogCache(t *testing.T) {
	c := newLogCache(emptyStore{})
	c.maxBytes = 25
	store := func(indexes ...uint64) {
		for _, index := range indexes {
			if err := c.StoreLog(&raft.Log{Index: index, Data: make([]byte, 10)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantCached := func(first, last uint64) {
		t.Helper()
		for index := range uint64(10) {
			var l raft.Log
			err := c.GetLog(index, &l)
			cached := err == nil && l.Index == index
			if want := first <= index && index <= last; cached != want {
				t.Errorf("entry %d: got entry %d and the error %v; want it cached: %v", index, l.Index, err, want)
			}
		}
	}
	store(1, 2, 3)
	wantCached(2, 3)
	store(7)
	wantCached(7, 7)
	if err := c.DeleteRange(7, 7); err != nil {
		t.Fatal(err)
	}
	wantCached(1, 0)
}

// On a leader, Raft passes a pointer into a future, which also has the entry's results.
func TestLogCacheKeepsNoFuture(t *testing.T) {
	c, entry := newLogCache(emptyStore{}), &raft.Log{Index: 1}
	future := weak.Make(entry)
	if err := c.StoreLog(entry); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if future.Value() != nil {
		t.Error("the cache keeps the stored pointer alive, want a copy")
	}
	runtime.KeepAlive(c)
}

// fullStore rejects every entry.
type fullStore struct{ emptyStore }

func (fullStore) StoreLogs([]*raft.Log) error { return syscall.ENOSPC }

func TestLogCacheKeepsNoFailedWrite(t *testing.T) {
	c := newLogCache(fullStore{})
	if err := c.StoreLog(&raft.Log{Index: 1}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("StoreLog() = %v, want %v", err, syscall.ENOSPC)
	}
	if err := c.GetLog(1, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("GetLog() = %v, want %v", err, raft.ErrLogNotFound)
	}
}
