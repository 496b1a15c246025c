package snapstore

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// After a write error, Raft's sink returns it again, and keeps its file open.
func TestFailedSnapshotFreesSpace(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, hclog.NewNullLogger(), nil, func(err error) { t.Errorf("got the failure %v, want none", err) })
	if err != nil {
		t.Fatal(err)
	}
	sink, err := s.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(make([]byte, 1<<16)); err != nil {
		t.Fatal(err)
	}
	open, err := os.Open(Unfinished(dir, sink.ID()))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	if err := s.endSink(sink.ID(), func() error { return syscall.ENOSPC }); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("endSink() = %v, want ENOSPC", err)
	}
	if info, err := open.Stat(); err != nil || info.Size() != 0 {
		t.Errorf("Stat() of the open file = %+v, %v; want size 0", info, err)
	}
	if left, err := os.ReadDir(s.dir); err != nil || len(left) != 0 {
		t.Errorf("got the snapshots %v, %v; want none", left, err)
	}
}
