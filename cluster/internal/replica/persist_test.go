package replica

import (
	"bytes"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Each of four chunks is flushed before the next one starts.
func TestThrottledWriterFlushesChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to bytes.Buffer
		var flushed []int
		p := &throttledWriter{w: &to, stopped: make(chan struct{}), chunkStart: time.Now(), flush: func() error {
			flushed = append(flushed, to.Len())
			return nil
		}}
		part := make([]byte, persistChunkBytes/4)
		for range 4*4 + 1 {
			if _, err := p.Write(part); err != nil {
				t.Fatal(err)
			}
		}
		if len(flushed) != 4 || flushed[3] != 4*persistChunkBytes {
			t.Errorf("flushed at %v", flushed)
		}
		if to.Len() != 17*len(part) {
			t.Errorf("%d bytes were written", to.Len())
		}
	})
}

// A write fails if the node stops or the flush fails.
func TestThrottledWriterErrors(t *testing.T) {
	stopped := make(chan struct{})
	close(stopped)
	var to bytes.Buffer
	p := &throttledWriter{w: &to, stopped: stopped, chunkStart: time.Now().Add(-time.Hour), flush: func() error { return nil }}
	if _, err := p.Write(make([]byte, persistChunkBytes)); !errors.Is(err, ErrClosed) {
		t.Errorf("at the stop: %v", err)
	}
	broken := errors.New("broken")
	p = &throttledWriter{w: &to, stopped: make(chan struct{}), chunkStart: time.Now(), flush: func() error { return broken }}
	if _, err := p.Write(make([]byte, persistChunkBytes)); !errors.Is(err, broken) {
		t.Errorf("with a broken disk: %v", err)
	}
}

// failingAudit is an audit log that cannot be flushed.
type failingAudit struct{ auditLog }

func (failingAudit) Sync(uint64) error { return syscall.EIO }
func (failingAudit) Close() error      { return nil }

func TestSnapshotDropsNoUnauditedEntry(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.write()
		leader.audit = failingAudit{}
		if err := leader.Snapshot(); err == nil || leader.FirstIndex() != 1 {
			t.Errorf("Snapshot() = %v, and the log begins at %d; want an error and the whole log", err, leader.FirstIndex())
		}
	})
}

func TestSnapshotHasStateOfItsCapture(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		want := leader.write()
		snapshot, err := fsmAdapter{leader.Replica}.Snapshot()
		must(t, err)
		leader.addUser()
		sink, err := leader.snapshots.Create(raft.SnapshotVersionMax, want, leader.CurrentTerm(), raft.Configuration{}, 1, leader.transport)
		must(t, err)
		must(t, snapshot.Persist(sink))
		leader.restart()
		if got := leader.View().Index; got != want {
			t.Errorf("the snapshot has the state of index %d, want %d", got, want)
		}
	})
}

// A log that only grew would fill the disk.
func TestLogIsCompactedByEntriesAndBytes(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.write()
		leader.logged.Add(snapshotThresholdBytes)
		wantSnapshot := func(limit string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got, want := leader.NewestSnapshot().Index, leader.LastIndex(); got != want {
				t.Errorf("beyond the limit of %s: got a snapshot of index %d, want %d", limit, got, want)
			}
		}
		wantSnapshot("bytes")
		leader.awaitTerm()
		leader.options.SnapshotThreshold = 1
		leader.restart()
		leader.awaitTerm()
		leader.write()
		wantSnapshot("entries")
	})
}
