package datadir

import (
	"errors"
	"os"
	"path/filepath"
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

// A change of the identity counts only once it is on disk.
func TestOwnerChangesAreDurable(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	before := Identity{Format: FormatPlain, Instance: "a", Joining: true}
	o := NewOwner(dir, before)
	pledge := func(id *Identity) error {
		id.ClusterID = "c"
		return nil
	}
	if err := o.Change(pledge); err == nil || o.Identity() != before || o.ClusterID() != "" {
		t.Errorf("without a directory: got %+v, %v; want no change, and an error", o.Identity(), err)
	}
	if err := errors.Join(os.Mkdir(dir, 0o700), o.Change(pledge), o.Settle()); err != nil {
		t.Fatal(err)
	}
	want := Identity{Format: FormatPlain, Instance: "a", ClusterID: "c"}
	if got, err := ReadAny(dir); err != nil || got != want {
		t.Errorf("ReadAny() = %+v, %v; want %+v", got, err, want)
	}
}
