package feed

import (
	"errors"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// newEntry returns an entry that changed something.
func newEntry(t testing.TB, index uint64, data int) Entry {
	t.Helper()
	b := tree.New().Batch()
	if _, err := b.Apply(0, tree.Txn{Ops: []tree.Op{tree.CreateProvider{UUID: tree.UUID{1}, Name: "a"}}}, nil); err != nil {
		t.Fatal(err)
	}
	return Entry{Index: index, Data: make([]byte, data), Results: []fsm.Result{{Touched: b.Touched()}}}
}

func indexes(p Page) []uint64 {
	var all []uint64
	for _, e := range p.Entries {
		all = append(all, e.Index)
	}
	return all
}

// A reader that resumes from Page.Reached sees every change exactly once.
func TestResumeHasNoGapsOrDuplicates(t *testing.T) {
	f := New(10)
	if _, err := f.After(9); !errors.Is(err, ErrGone) {
		t.Errorf("After(9) on a feed that starts at 10: got error %v, want ErrGone", err)
	}
	f.Add(newEntry(t, 11, 1))
	f.Add(Entry{Index: 12}) // changed nothing
	f.Add(newEntry(t, 13, 1))
	early, err := f.After(10)
	if err != nil || len(early.Entries) != 0 {
		t.Errorf("After(10) = %+v, %v; want no entries before their index is reached", early, err)
	}
	if early.Reached != 10 || early.More == nil {
		t.Errorf("After(10) = %+v, want the index 10 and a channel to wait on", early)
	}
	p, _ := f.After(10)
	f.Reach(12)
	<-p.More
	if p, _ = f.After(p.Reached); len(p.Entries) != 1 || p.Entries[0].Index != 11 || p.Reached != 12 {
		t.Errorf("%v up to %d", indexes(p), p.Reached)
	}
	f.Reach(13)
	if p, _ = f.After(p.Reached); len(p.Entries) != 1 || p.Entries[0].Index != 13 || p.Reached != 13 {
		t.Errorf("%v up to %d", indexes(p), p.Reached)
	}
	if p, err := f.After(50); err != nil || len(p.Entries) != 0 || p.Reached != 50 {
		t.Errorf("ahead of the node: %+v, %v", p, err)
	}
	f.Restart(20)
	if _, err := f.After(13); !errors.Is(err, ErrGone) {
		t.Errorf("after a snapshot: %v", err)
	}
}

func TestPagination(t *testing.T) {
	f, cursor, seen := New(0), uint64(0), 0
	for i := range uint64(3*maxPageEntries + 5) {
		f.Add(newEntry(t, 2*(i+1), 1))
		f.Reach(2 * (i + 1))
	}
	for {
		p, err := f.After(cursor)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range p.Entries {
			if seen++; e.Index != uint64(2*seen) { //nolint:gosec // small
				t.Fatalf("entry %d has index %d", seen, e.Index)
			}
		}
		if cursor = p.Reached; p.More != nil {
			break
		}
	}
	if seen != 3*maxPageEntries+5 {
		t.Errorf("%d seen", seen)
	}
}

// Retention is limited, and reading evicted entries returns ErrGone, never a gap.
func TestEvictionAtByteLimit(t *testing.T) {
	f := New(0)
	for i := range uint64(5) {
		f.Add(newEntry(t, i+1, maxBytes/3))
		f.Reach(i + 1)
	}
	if f.bytes > maxBytes || len(f.entries) != 2 {
		t.Errorf("%d bytes in %d entries", f.bytes, len(f.entries))
	}
	if _, err := f.After(2); !errors.Is(err, ErrGone) {
		t.Errorf("After(2) error = %v, want ErrGone", err)
	}
	if p, err := f.After(3); err != nil || len(p.Entries) != 2 {
		t.Errorf("After(3) = %v, %v; want 2 entries", indexes(p), err)
	}
}
