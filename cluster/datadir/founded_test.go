package datadir

import (
	"os"
	"path/filepath"
	"testing"
)

// Reset can be completed after a crash at any step, and the old files are
// preserved.
func TestResetResumesAfterCrash(t *testing.T) {
	files := []string{BoltFile, StartRecordFile, LevelFile, PeersFile}
	for moved := 0; moved <= len(files)+1; moved++ {
		dir := t.TempDir()
		old, err := Open(dir, "n1")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("old"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		// Recreate the state after a crash with this many files moved.
		next := Identity{NodeID: "n1", Instance: "12345678", Format: FormatPlain, Joining: true}
		from, to := filepath.Join(dir, foundedDir), filepath.Join(dir, replacedPrefix+next.Instance)
		for _, d := range []string{from, to} {
			if err := os.Mkdir(d, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := next.Save(from); err != nil {
			t.Fatal(err)
		}
		for _, name := range append(files, IdentityFile)[:moved] {
			if err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := FinishFounding(dir); err != nil {
			t.Fatal(err)
		}
		now, err := Open(dir, "n1")
		if err != nil || now.RaftID() != next.RaftID() {
			t.Errorf("after %d files: Open() = %+v, %v; want the server %s", moved, now, err, next.RaftID())
		}
		if !now.Joining || now.ClusterID != "" {
			t.Errorf("after %d files: got %+v, want a joining server without a cluster", moved, now)
		}
		if kept, err := Read(to, "n1"); err != nil || kept.RaftID() != old.RaftID() {
			t.Errorf("after %d files: %+v is kept, %v", moved, kept, err)
		}
		for _, name := range files {
			if _, err := os.Stat(filepath.Join(to, name)); err != nil {
				t.Errorf("after %d files: %v", moved, err)
			}
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				t.Errorf("after %d files: %s is in use", moved, name)
			}
		}
	}
}

func TestReset(t *testing.T) {
	dir := t.TempDir()
	old, err := Open(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	replaced, err := Reset(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	if kept, err := Read(replaced, "n1"); err != nil || kept != old {
		t.Errorf("%+v is kept, %v; it was %+v", kept, err, old)
	}
	if now, err := Open(dir, "n1"); err != nil || now.Instance == old.Instance || !now.Joining {
		t.Errorf("it is %+v, %v", now, err)
	}
}
