package replica

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
)

func TestScrubStopsAndMarksCorruptNode(t *testing.T) {
	for _, pattern := range []string{datadir.IdentityFile, datadir.WALDir + "/*.wal", datadir.SnapshotDir + "/*/state.bin"} {
		withLeader(t, func(t *testing.T, leader *testServer) {
			leader.write()
			must(t, leader.Snapshot())
			leader.write()
			leader.options.Timing.Scrub = time.Second
			leader.seated = make(chan struct{}) // so that only the scrub reads the log
			leader.restart()
			files, err := filepath.Glob(filepath.Join(leader.options.DataDir, pattern))
			must(t, err)
			for _, file := range files {
				must(t, os.Truncate(file, 10))
			}
			time.Sleep(2 * leader.options.Timing.Scrub)
			if mark, err := datadir.ReadMark(leader.options.DataDir); mark == nil || leader.Failure() == nil {
				t.Errorf("%s: got the mark %v (%v) and the failure %v, want both", pattern, mark, err, leader.Failure())
			}
		})
	}
}
