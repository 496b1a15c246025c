package datadir

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/treenode/treenode/cluster/logstore"
)

// A corrupt record must not pass for a missing one, which would hide a rollback.
func TestCorruptRollbackRecords(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{StartRecordFile, PeerReportsFile} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(`{"format": 1, "sum": "crc32c:00000000"}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := ReadStartRecord(dir); AsCorruption(err) == nil {
		t.Errorf("ReadStartRecord() = %+v, %v; want corruption", got, err)
	}
	if got, err := ReadPeerReports(dir); AsCorruption(err) == nil {
		t.Errorf("ReadPeerReports() = %+v, %v; want corruption", got, err)
	}
}

// A log that is restored into the original directory is a copy too.
func TestLookIncludesTheLog(t *testing.T) {
	dir := t.TempDir()
	want := []string{".", WALDir, filepath.Join(WALDir, "wal-meta.db"), BoltFile}
	for _, name := range want {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	traces, err := FileIdentities(dir)
	if got := slices.Sorted(maps.Keys(traces)); err != nil || !slices.Equal(got, want) {
		t.Errorf("FileIdentities() has the files %q, %v; want %q", got, err, want)
	}
}

// The database would initialize an empty file, and the server would have forgotten its vote.
func TestEmptiedLogIsCorruption(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CheckLogExists(path, logstore.EngineBolt, Identity{Logged: true}); AsCorruption(err) == nil {
		t.Errorf("CheckLogExists() = %v, want corruption", err)
	}
}
