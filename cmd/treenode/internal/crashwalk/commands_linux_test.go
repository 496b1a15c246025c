//go:build amd64 || arm64

package crashwalk

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/datacmd"
)

func execute(cmd *cobra.Command, args ...string) error {
	cmd.SetArgs(args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.Execute()
}

func (s setting) archive() string { return filepath.Join(s.Root, "archive") }

const oldArchive = "an earlier archive"

func prepareBackup(t *testing.T, s *setting) {
	s.Endpoint = clienttest.New(t).URL
	must(t, os.WriteFile(s.archive(), []byte(oldArchive), 0o600))
}

func playBackup(s setting) {
	report(prelude, nil)
	report("backup", execute(datacmd.NewBackup(), s.archive(), "--force", "--endpoint", s.Endpoint))
}

// verifyBackup checks that the file is the whole old or new archive.
func verifyBackup(r *run) {
	content, err := os.ReadFile(r.archive())
	must(r.t, err)
	if r.succeeded("backup") || string(content) != oldArchive {
		_, err := archive.Verify(bytes.NewReader(content))
		must(r.t, err)
	}
	if files, _ := os.ReadDir(r.Root); len(files) != 1 && !r.killed() {
		r.t.Errorf("got the files %v, want only the archive", files)
	}
}

func prepareArchive(t *testing.T, s *setting) {
	n := startNode(t, s.config(), s.Addr)
	s.addProviders(t, n, 20) // more than Raft's buffer holds
	v, err := n.Read(t.Context(), cluster.Linearizable, 0)
	must(t, err)
	var content bytes.Buffer
	must(t, archive.Write(&content, archive.HeaderOf(v), v))
	must(t, os.WriteFile(s.archive(), content.Bytes(), 0o600))
	must(t, closeNode(n))
	must(t, os.RemoveAll(s.dir()))
}

func (s setting) restore() error {
	return execute(datacmd.NewRestore(), s.archive(), "--data-dir", s.dir(), "--node-id", "node",
		"--advertise", s.Addr, "--raft-log", string(s.Engine), "--generation-step", "10")
}

func playRestore(s setting) {
	report(prelude, nil)
	report("restore", s.restore())
}

// verifyRestore repeats the restore if it has left nothing, or if the node says so.
func verifyRestore(r *run) {
	files, _ := os.ReadDir(r.dir())
	switch {
	case r.succeeded("restore"):
	case len(files) == 0:
		must(r.t, r.restore())
	default:
		n, err := openNode(r.config(), r.Addr)
		if err == nil {
			must(r.t, closeNode(n))
			break
		}
		if !strings.Contains(err.Error(), `repeat "treenode restore"`) {
			r.t.Fatalf("got %v, want a start, or the advice to repeat the restore", err)
		}
		must(r.t, r.restore())
	}
	verifyNode(r)
}

// prepareUnplaced creates the files of a restore that has stopped before it moved them into place.
func prepareUnplaced(t *testing.T, s *setting) {
	prepareArchive(t, s)
	must(t, s.restore())
	restored := filepath.Join(s.Root, "restored")
	must(t, os.Rename(s.dir(), restored))
	must(t, os.Mkdir(s.dir(), 0o700))
	must(t, os.Rename(restored, filepath.Join(s.dir(), "founded")))
}

func playRecover(s setting) {
	report(prelude, nil)
	report("recover", execute(datacmd.NewRecover(), "--data-dir", s.dir(), "--accept-data-loss", "--generation-step", "10"))
}

// verifyRecover checks that the node is either the old server, or a new one that has kept the old files.
func verifyRecover(r *run) {
	verifyNode(r)
	kept, err := filepath.Glob(filepath.Join(r.dir(), "replaced-by-*"))
	must(r.t, err)
	if len(kept) == 0 && !r.succeeded("recover") {
		return
	}
	id, err := datadir.ReadAny(r.dir())
	must(r.t, err)
	wantOnDisk(r.t, cluster.Config{DataDir: filepath.Join(r.dir(), "replaced-by-"+id.Instance)}, r.Providers)
}
