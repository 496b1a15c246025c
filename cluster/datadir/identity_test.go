package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// No flipped bit in node.json changes the identity undetected, even in the
// checksum's key. A file from the first version, which has no checksum, is
// accepted.
func TestIdentityDetectsBitFlips(t *testing.T) {
	dir := t.TempDir()
	id := Identity{Format: FormatPlain, NodeID: "n1", Instance: "113bb8ca", ClusterID: "9f984de7", PledgedTo: "10.1.2.3:8779", Logged: true}
	if err := id.Save(dir); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if err != nil {
		t.Fatal(err)
	}
	read := func(b []byte) (Identity, error) {
		if err := os.WriteFile(filepath.Join(dir, IdentityFile), b, 0o600); err != nil {
			t.Fatal(err)
		}
		return Read(dir, "n1")
	}
	if got, err := read(good); err != nil || got != id {
		t.Fatalf("Read() = %+v, %v; want %+v", got, err, id)
	}
	for i := range good {
		for bit := range 8 {
			b := []byte(string(good))
			b[i] ^= 1 << bit
			got, err := read(b)
			if err == nil && got != id {
				t.Errorf("bit %d of byte %d: %s is read as %+v", bit, i, b, got)
			}
		}
	}
	// Corrupt both a value and the checksum's key.
	both := strings.Replace(strings.Replace(string(good), "9f984de7", "9f984de6", 1), `"sum"`, `"rum"`, 1)
	if _, err := read([]byte(both)); AsCorruption(err) == nil {
		t.Errorf("%s is read: %v", both, err)
	}
	first := `{"format": 1, "node_id": "n1", "instance": "113bb8ca", "logged": true}`
	if _, err := read([]byte(first)); err != nil {
		t.Error(err)
	}
}

// A directory with data but no identity must not become a new, empty server.
func TestOpenRefusesDataWithoutIdentity(t *testing.T) {
	for _, name := range []string{BoltFile, WALDir, SnapshotDir, FoundingDir} {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if id, err := Open(dir, "n1"); err == nil {
			t.Errorf("with %s: Open() = %+v, want an error", name, id)
		}
	}
}

func TestCheckNoticesAnotherServer(t *testing.T) {
	dir := t.TempDir()
	if _, err := Open(dir, "n1"); err != nil {
		t.Fatal(err)
	}
	if err := Check(dir, "n1", "n1@former"); AsCorruption(err) == nil {
		t.Errorf("Check() = %v, want corruption", err)
	}
}
