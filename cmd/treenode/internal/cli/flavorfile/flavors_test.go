package flavorfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
)

// Read rejects an empty amount only if it affects the query. A node accepts it in any case.
func TestEmptyAmount(t *testing.T) {
	for text, wantRejected := range map[string]bool{
		`[{"Name": "a", "RAM": null, "VCPUs": 1}]`:                                             true,
		`[{"Name": "a", "RAM": 512, "VCPUs": null, "Properties": "resources:MEMORY_MB='64'"}]`: true,
		`[{"Name": "a", "RAM": null, "VCPUs": 1, "Properties": "resources:MEMORY_MB='64'"}]`:   false,
		`[{"Name": "a", "RAM": 512, "VCPUs": null, "Properties": "resources1:PCPU='2'"}]`:      false,
		`[{"Name": "a", "RAM": 512, "VCPUs": 1, "Disk": null}]`:                                false,
	} {
		path := filepath.Join(t.TempDir(), "flavors.json")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(&cobra.Command{}, path); (err != nil) != wantRejected {
			t.Errorf("Read of %s: error %v, want rejected %v", text, err, wantRejected)
		}
		if _, _, err := Open(&cobra.Command{}, path, hclog.NewNullLogger()); err != nil {
			t.Errorf("Open of %s: %v", text, err)
		}
	}
}
