package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/logstore"
)

// The damaged entry is in the middle of the log, where opening the log does not find it.
func TestRecheckReadsEveryEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Config{NodeID: "n1", DataDir: t.TempDir(), Logger: hclog.NewNullLogger()}
		if _, err := datadir.Open(c.DataDir, c.NodeID); err != nil {
			t.Fatal(err)
		}
		path, engine, err := datadir.LogAt(c.DataDir, logstore.EngineBolt)
		if err != nil {
			t.Fatal(err)
		}
		log, err := logstore.Open(path, logstore.Options{Engine: engine})
		if err != nil {
			t.Fatal(err)
		}
		var entries []*raft.Log
		for index := uint64(1); index <= 9; index++ {
			entries = append(entries, &raft.Log{Index: index, Term: 1, Data: fmt.Appendf(nil, "command %d", index)})
		}
		if err := errors.Join(log.StoreLogs(entries), log.Close(), c.verifyFiles()); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		content = bytes.ReplaceAll(content, []byte("command 5"), []byte("command x"))
		damage := &datadir.CorruptionError{Path: path, Reason: "a read failed"}
		if err := errors.Join(os.WriteFile(path, content, 0o600), datadir.LeaveMark(c.DataDir, damage)); err != nil {
			t.Fatal(err)
		}

		if err := c.recheckOnlyCopy(); !errors.Is(err, errOnlyCopy) {
			t.Errorf("recheckOnlyCopy() = %v, want %v", err, errOnlyCopy)
		}
		if mark, err := datadir.ReadMark(c.DataDir); mark == nil {
			t.Errorf("got no damage marker and the error %v, want the marker", err)
		}
	})
}
