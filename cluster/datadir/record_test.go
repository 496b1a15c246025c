package datadir

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"
)

// rewrite returns a function that reads a value from a directory and saves it
// again.
func rewrite[T interface{ Save(string) error }](read func(string) (T, error)) func(string) error {
	return func(dir string) error {
		v, err := read(dir)
		if err == nil {
			err = v.Save(dir)
		}
		return err
	}
}

// The files in testdata come from the first release and never change. They must be
// readable, and be written back byte for byte.
func TestReleasedFiles(t *testing.T) {
	const clusterID = "9a5942e4-bf5c-4730-a810-850bcc501d0c"
	dir := t.TempDir()
	for name, f := range map[string]func(string) error{
		IdentityFile: rewrite(func(dir string) (Identity, error) { return Read(dir, "n1") }),
		PeersFile:    rewrite(ReadPeers),
		StartsFile:   rewrite(ReadStarts),
		LevelFile: rewrite(func(dir string) (Level, error) {
			level, err := ReadLevel(dir, clusterID)
			return Level{ClusterID: clusterID, Level: level}, err
		}),
	} {
		old, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, old, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := f(dir); err != nil {
			t.Errorf("reading and rewriting %s failed: %v", name, err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != string(old) {
			t.Errorf("%s is written as %s, %v", name, got, err)
		}
		// Corrupt one byte.
		old[len(old)/2] ^= 1
		if err := os.WriteFile(path, old, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := f(dir); AsCorruption(err) == nil {
			t.Errorf("%s, damaged: %v", name, err)
		}
	}
}

// A mark keeps the first corruption found, and a corrupt mark still counts as a
// mark.
func TestMark(t *testing.T) {
	dir := t.TempDir()
	if m, err := ReadMark(dir); m != nil || err != nil {
		t.Fatalf("ReadMark() of an empty directory = %+v, %v; want nil, nil", m, err)
	}
	first := &CorruptionError{Path: "raft-wal", Index: 7, Reason: "flipped"}
	for _, d := range []*CorruptionError{first, {Path: "another", Reason: "later"}} {
		if err := LeaveMark(dir, d); err != nil {
			t.Fatal(err)
		}
	}
	m, err := ReadMark(dir)
	if err != nil || !reflect.DeepEqual(m.Err(), first) || time.Since(m.Found) > time.Hour {
		t.Fatalf("ReadMark() = %+v, %v; want a recent mark of the first corruption, %+v", m, err, first)
	}
	if err := os.WriteFile(filepath.Join(dir, MarkFile), []byte(`{"format": 1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if m, err := ReadMark(dir); err != nil || m == nil || m.Aside != "" {
		t.Errorf("ReadMark() of a mark with only a format = %+v, %v; want a mark without Aside", m, err)
	}
}

func TestLevelBelongsToOneCluster(t *testing.T) {
	dir := t.TempDir()
	if err := (Level{ClusterID: "c", Level: 7}).Save(dir); err != nil {
		t.Fatal(err)
	}
	for clusterID, want := range map[string]int{"c": 7, "other": 0, "": 0} {
		if got, err := ReadLevel(dir, clusterID); err != nil || got != want {
			t.Errorf("ReadLevel(%q) = %d, %v; want %d", clusterID, got, err, want)
		}
	}
}

// A node must not start because it takes a file that it cannot interpret for a missing or ordinary one.
func TestUnknownFormatsAreRefused(t *testing.T) {
	dir := t.TempDir()
	for _, content := range []string{"", `{"format": 2}`, `{"format": 1, "own": "00"}`} {
		if err := os.WriteFile(filepath.Join(dir, DivergedFile), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadDivergence(dir); err == nil {
			t.Errorf("ReadDivergence() of %q = %v, want an error", content, got)
		}
	}
	if err := (Identity{Format: FormatEncrypted + 1, NodeID: "n1", Instance: "a"}).Save(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, "n1"); err == nil || AsCorruption(err) != nil {
		t.Errorf("Open() of a later format = %v, want an error other than corruption", err)
	}
}

func TestRestartPause(t *testing.T) {
	for explained, want := range map[bool][]time.Duration{true: {0, 1, 2, 4, 8, 16, 30, 30}, false: {0, 0, 0, 0, 0, 1, 2, 4, 5, 5}} {
		var s Starts
		var got []time.Duration
		for range want {
			s.Fail("cause", explained, time.Time{})
			got = append(got, s.Pause(1))
		}
		if !slices.Equal(got, want) {
			t.Errorf("explained = %t: got the pauses %d, want %d", explained, got, want)
		}
	}
}
