package fitness

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/peer"
)

// If restarted followers seemed fast, a leader whose disk is as slow as theirs would resign.
func TestDescribeReportsSlowDiskFromFirstWrite(t *testing.T) {
	const flush = 200 * time.Millisecond
	m := &Monitor{Flushes: new(disk.Flushes)}
	observe := m.Flushes.Observe(nil)
	for writes := 1; writes <= 5; writes++ {
		observe(logstore.OpStoreLogs, flush)
		if got, want := m.Describe(peer.Hello{}).DelayMicros, flush.Microseconds(); got != want {
			t.Errorf("after %d writes: got a delay of %d microseconds, want %d", writes, got, want)
		}
	}
}
