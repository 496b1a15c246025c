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

// ClusterID does not wait for a change, which may hang in the disk, and shows it only once it is saved.
func TestClusterIDDuringChange(t *testing.T) {
	owner := NewOwner(t.TempDir(), Identity{ClusterID: "old"})
	var during string
	err := owner.Change(func(id *Identity) error {
		id.ClusterID = "new"
		during = owner.ClusterID()
		return nil
	})
	if after := owner.ClusterID(); err != nil || during != "old" || after != "new" {
		t.Errorf("got %q during the change and %q after it (%v), want old and new", during, after, err)
	}
}
