package datadir

import (
	"errors"
	"testing"
)

// A goroutine that outlives its node leaves node.json as it is.
func TestClosedOwnerWritesNothing(t *testing.T) {
	dir := t.TempDir()
	id, err := Open(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	owner := NewOwner(dir, id)
	if err := owner.Change(func(id *Identity) error { id.Joining = true; return nil }); err != nil {
		t.Fatal(err)
	}
	owner.Close()
	if err := owner.Change(func(id *Identity) error { id.Logged = true; return nil }); !errors.Is(err, errOwnerClosed) {
		t.Errorf("Change after Close: got %v, want %v", err, errOwnerClosed)
	}
	if err := owner.Settle(); !errors.Is(err, errOwnerClosed) {
		t.Errorf("Settle after Close: got %v, want %v", err, errOwnerClosed)
	}
	got, err := Open(dir, "n1")
	if err != nil || !got.Joining || got.Logged {
		t.Errorf("node.json: got %+v, %v; want it as it was before Close", got, err)
	}
}
