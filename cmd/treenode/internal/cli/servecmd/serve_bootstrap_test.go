package servecmd

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
)

func TestPackagedNodeCreatesAClusterOnlyOnRequest(t *testing.T) {
	const config = "--config ../../../../../scripts/package/treenode.yaml"
	for name, c := range map[string]struct {
		args           string
		hasData, start bool
	}{
		"no data":             {args: config},
		"first start":         {args: config + " --bootstrap-expect 1", start: true},
		"later start":         {args: config, hasData: true, start: true},
		"waits for its peers": {args: config + " --join 127.0.0.1:1", start: true},
		"without the package": {start: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
				t.Fatal(err)
			}
			if c.hasData {
				if err := os.WriteFile(filepath.Join(dir, datadir.IdentityFile), []byte("{}"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			args := strings.Fields(c.args + " --node-id n1 --data-dir " + dir)
			started := false
			cmd := newServe(func(context.Context, server.Config, bool) error {
				started = true
				return nil
			})
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			cmd.SetArgs(args)
			err := cmd.ExecuteContext(t.Context())
			if started != c.start {
				t.Fatalf("got started = %t and the error %v, want started = %t", started, err, c.start)
			}
			if !started && !strings.Contains(err.Error(), "TREENODE_BOOTSTRAP_EXPECT") {
				t.Errorf("got %v, want the remedy", err)
			}
		})
	}
}
