package cli

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// The command can't read an encrypted archive's checksum, and must still notice that the node has stopped sending.
func TestInterruptedSealedBackupLeavesNoFile(t *testing.T) {
	keys, err := atrest.Parse([]byte("april:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="))
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/v1/backup", func(w http.ResponseWriter, _ *http.Request) {
		sealed, err := atrest.NewWriter(w, keys.Active(), "archive")
		if err == nil {
			_, err = sealed.Write(make([]byte, 256<<10))
		}
		if err != nil {
			t.Error(err)
		}
		panic(http.ErrAbortHandler)
	})
	node := httptest.NewServer(mux)
	defer node.Close()
	dir := t.TempDir()
	_, stderr, code := run(t, "", "backup", filepath.Join(dir, "archive"), "--endpoint", node.URL)
	if files := dirEntries(t, dir); code == cmdutil.ExitOK || !strings.Contains(stderr, "cut off") || len(files) > 0 {
		t.Errorf("got exit code %d, %q and the files %q, want a response that was cut off, and no file", code, stderr, files)
	}
}
