package offline_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/offline"
)

// For every flipped bit in node.json that stops a node from starting, OpenDirectory
// also reports corruption.
func TestOpenDirectoryReportsIdentityCorruption(t *testing.T) {
	dir := t.TempDir()
	id := datadir.Identity{Format: datadir.FormatPlain, NodeID: "n1", Instance: "113bb8ca", ClusterID: "9f984de7", Logged: true}
	if err := id.Save(dir); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, datadir.IdentityFile)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	corrupt := 0
	for i := range good {
		for bit := range 8 {
			b := []byte(string(good))
			b[i] ^= 1 << bit
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := datadir.Read(dir, "n1"); err == nil {
				continue
			}
			corrupt++
			if _, err := offline.OpenDirectory(dir, nil); datadir.AsCorruption(err) == nil {
				t.Errorf("bit %d of byte %d: inspected, %s is not damaged but %v", bit, i, b, err)
			}
		}
	}
	if corrupt == 0 {
		t.Error("nothing was damaged")
	}
}
