package audit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A best-effort audit log resumes once it can be written again, and records the
// missing entries as a gap.
func TestSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "audit")
		if err := os.WriteFile(dir, nil, 0o600); err != nil { // blocks the directory
			t.Fatal(err)
		}
		statuses := make(chan error, 100)
		awaitStatus := func(failed bool) {
			t.Helper()
			for {
				select {
				case err := <-statuses:
					if (err != nil) == failed {
						return
					}
				case <-time.After(testTimeout):
					t.Fatal("nothing is told")
				}
			}
		}
		s := OpenSpare(dir, Options{Node: "n1", Cluster: func() string { return "c1" }, FileBytes: 1, Files: 100, Stall: testTimeout},
			func(err error) { statuses <- err })
		add := func(from, to uint64) {
			t.Helper()
			for i := from; i <= to; i++ {
				if err := s.Add(testEntry(t, i, 1)); err != nil {
					t.Fatal(err)
				}
			}
			if err := s.Sync(to); err != nil {
				t.Fatal(err)
			}
		}
		awaitStatus(true)
		add(1, 5)
		if err := s.Flush(); err == nil {
			t.Error("Flush succeeded while the log cannot be written, want an error")
		}
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		awaitStatus(false)
		if err := s.Flush(); err != nil {
			t.Errorf("Flush after the repair: got %v, want success without a further entry", err)
		}
		add(6, 7)
		next := filepath.Join(dir, fileName(4)) // each entry gets its own file
		if err := os.Mkdir(next, 0o700); err != nil {
			t.Fatal(err)
		}
		add(8, 20)
		awaitStatus(true)
		if err := os.Remove(next); err != nil {
			t.Fatal(err)
		}
		awaitStatus(false)
		add(21, 22)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		r := mustVerify(t, dir)
		if len(r.Gaps) != 2 {
			t.Fatalf("got the gaps %v, want two", r.Gaps)
		}
		if r.Gaps[0] != [2]uint64{1, 5} || r.Gaps[1][1] != 20 {
			t.Errorf("got the gaps %v, want one from 1 to 5, and one up to 20", r.Gaps)
		}
		if want := 22 - 5 - int(r.Gaps[1][1]-r.Gaps[1][0]+1); r.Changes != want {
			t.Errorf("got %d changes, want %d", r.Changes, want)
		}
	})
}

func TestSpareRecordsSnapshotsAndRequests(t *testing.T) {
	dir := t.TempDir()
	s := OpenSpare(dir, Options{Node: "n1", Cluster: func() string { return "c1" }, FileBytes: 1 << 20, Files: 1, Stall: testTimeout}, func(error) {})
	s.Note(Record{User: "ann", Ops: []string{"DELETE /v1/cluster/members/n2"}, Outcome: "forbidden"})
	if err := errors.Join(s.Restored(4), s.Add(testEntry(t, 5, 1)), s.Restored(9), s.Flush()); err != nil {
		t.Fatal(err)
	}
	wantLines(t, dir, "begin 0", "request 0", "gap 1-4", "5.0", "gap 6-9")
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
