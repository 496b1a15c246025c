package snapstore

import (
	"bytes"
	"encoding/base64"
	"errors"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/fsm"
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

// A key must not be retired while a snapshot needs it, even one that is still being written.
func TestKeyIsInUseWhileSnapshotNeedsIt(t *testing.T) {
	keys, err := atrest.Parse([]byte("k1:" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{1}, atrest.KeyLen))))
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(t.TempDir(), hclog.NewNullLogger(), atrest.NewRing(keys), func(err error) { t.Errorf("got the failure %v, want none", err) })
	if err != nil {
		t.Fatal(err)
	}
	first, firstErr := s.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	second, secondErr := s.Create(raft.SnapshotVersionMax, 2, 1, raft.Configuration{}, 1, nil)
	if err := errors.Join(firstErr, secondErr); err != nil {
		t.Fatal(err)
	}
	wantInUse := func(step string, err error) {
		t.Helper()
		if got, want := s.keysInUse(), []atrest.Ref{keys.ActiveRef()}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got the keys %v, %v; want %v", step, got, err, want)
		}
	}
	wantInUse("after one of two snapshots is canceled", errors.Join(first.Cancel(), first.Cancel()))
	wantInUse("after the other is stored", errors.Join(fsm.New(nil).View().WriteSnapshot(second), second.Close()))
}
