package logstore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
)

// threeBatches returns an open log with the entries 1 to 6, in batches of two.
func threeBatches(t *testing.T) (*Store, *walInner) {
	t.Helper()
	s, err := openSmallWAL(filepath.Join(t.TempDir(), "log"), Options{})
	must(t, err)
	t.Cleanup(func() { s.Close() })
	for _, first := range []uint64{1, 3, 5} {
		mustStore(t, s, makeLogs(first, 2)...)
	}
	return s, s.inner.(*walInner)
}

// crashImage returns a copy of a log's files, as a crash of the process would leave them.
func crashImage(t *testing.T, w *walInner) string {
	t.Helper()
	synctest.Wait()
	dir := t.TempDir()
	copyDir(t, w.path, dir)
	return dir
}

// eraseFrom zeroes the last segment from within an entry to its end.
func eraseFrom(t *testing.T, dir string, index uint64) {
	t.Helper()
	segment := slices.Max(segmentsOf(t, dir))
	content, err := os.ReadFile(segment)
	must(t, err)
	clear(content[bytes.Index(content, makeLogs(index, 1)[0].Data):])
	must(t, os.WriteFile(segment, content, fileMode))
}

// reopen opens a log, and returns its last index.
func reopen(dir string) (last uint64, err error) {
	s, err := openSmallWAL(dir, Options{})
	if err != nil {
		return 0, err
	}
	_, last = s.Range()
	return last, s.Close()
}

// A power failure may lose the end mark. The floor then still reveals the loss of entries.
func TestFloorRevealsLostEntries(t *testing.T) {
	for name, raise := range map[string]func(*Store) error{
		"a vote": writes[OpSet], "a compaction": writes[OpDeleteRange], "a clean shutdown": (*Store).Close,
	} {
		runVirtual(t, name, func(t *testing.T) {
			s, w := threeBatches(t)
			must(t, raise(s))
			dir := crashImage(t, w)
			must(t, os.Remove(filepath.Join(dir, endFile)))
			eraseFrom(t, dir, 6)
			_, err := reopen(dir)
			wantError[*CorruptError](t, "opening a log without its last batch", err)
		})
	}
}

func TestEndMarkRevealsOneLostEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := threeBatches(t)
		mustStore(t, s, makeLogs(7, 1)...)
		dir := crashImage(t, w)
		eraseFrom(t, dir, 7)
		for range 2 { // the first attempt must not destroy the evidence
			_, err := reopen(dir)
			wantError[*CorruptError](t, "opening a log without its last entry", err)
		}
	})
}

// Only the last batch can be incomplete, because each is flushed before the next.
func TestLaterBatchRevealsLostEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		dir := crashImage(t, w)
		must(t, os.Remove(filepath.Join(dir, endFile)))
		segment := segmentsOf(t, dir)[0]
		content, err := os.ReadFile(segment)
		must(t, err)
		content = append(content, make([]byte, 256<<10-len(content))...) // real segments are mostly empty
		clear(content[bytes.Index(content, []byte("entry 3")):bytes.Index(content, []byte("entry 4"))])
		must(t, os.WriteFile(segment, content, fileMode))
		_, err = reopen(dir)
		wantError[*CorruptError](t, "opening a log without its second batch", err)
	})
}

func TestTruncationLowersMarksToNewEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := threeBatches(t)
		must(t, s.Set([]byte("vote"), []byte("me")))
		must(t, s.DeleteRange(4, 6))
		if w.floor != 3 || w.end.index != 3 {
			t.Errorf("got the floor %d and the end mark %d, want 3", w.floor, w.end.index)
		}
		if last, err := reopen(crashImage(t, w)); last != 3 || err != nil {
			t.Errorf("after a crash: got the last index %d and the error %v, want 3", last, err)
		}
	})
}

// The library deletes the segments that its list lacks.
func TestAlteredSegmentListIsRejected(t *testing.T) {
	for name, alter := range map[string]func(*segmentList) error{
		"no checksum":      func(l *segmentList) error { return l.SetStable(segmentsKey, nil) },
		"a short checksum": func(l *segmentList) error { return l.SetStable(segmentsKey, sealValue(segmentsKey, nil)) },
		"another first index": func(l *segmentList) error {
			state, _, err := l.read()
			state.Segments[0].MinIndex++
			return errors.Join(err, l.BoltMetaDB.CommitState(state))
		},
		"no segments": func(l *segmentList) error {
			state, _, err := l.read()
			state.Segments = nil
			return errors.Join(err, l.CommitState(state))
		},
	} {
		runVirtual(t, name, func(t *testing.T) {
			_, w := threeBatches(t)
			must(t, alter(&w.segments))
			dir := crashImage(t, w)
			_, err := reopen(dir)
			wantError[*CorruptError](t, "opening the log", err)
			if !onDisk(t, dir, "entry 6") {
				t.Error("the entries are deleted, want them kept for a recovery")
			}
		})
	}
}

func TestCrashBetweenChecksumAndSegmentList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		old, _, err := w.segments.read()
		must(t, err)
		next := old
		next.NextSegmentID++
		must(t, w.segments.CommitState(next))
		must(t, w.segments.BoltMetaDB.CommitState(old))
		if last, err := reopen(crashImage(t, w)); last != 6 || err != nil {
			t.Errorf("got the last index %d and the error %v, want 6", last, err)
		}
	})
}

func TestBackgroundFailureFailsNextWrite(t *testing.T) {
	for op, write := range writes {
		runVirtual(t, string(op), func(t *testing.T) {
			s, w := threeBatches(t)
			w.logged.Error("failed to delete old segment", "err", fs.ErrNotExist) // harmless
			mustStore(t, s, makeLogs(7, 4)...)
			w.logged.Error("rotate error", "err", errDisk)
			if err := write(s); !errors.Is(err, errDisk) {
				t.Errorf("got %v, want %v", err, errDisk)
			}
		})
	}
}

func TestFailedStoreClosesWithoutWriting(t *testing.T) {
	for name, fail := range map[string]func(*Store){
		"a failed write": func(s *Store) { s.fail(errDisk) },
		"corruption":     func(s *Store) { s.watch.reportCorrupt(&CorruptError{}) },
	} {
		runVirtual(t, name, func(t *testing.T) {
			s, w := threeBatches(t)
			fail(s)
			mustClose(t, s)
			if w.floor != 0 {
				t.Errorf("Close() stored the floor %d, want no write", w.floor)
			}
		})
	}
}

// A node gives up a corrupt directory, so a system call's failure must not count as corruption.
func TestFailureToOpenSegmentIsNoCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		dir := crashImage(t, w)
		segment := segmentsOf(t, dir)[0]
		must(t, errors.Join(os.Remove(segment), os.Symlink(segment, segment)))
		_, err := reopen(dir)
		wantError[*OpenError](t, "opening the log", err)
	})
}

func TestCorruptSegmentHeaderIsCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		dir := crashImage(t, w)
		segment := segmentsOf(t, dir)[0]
		content, err := os.ReadFile(segment)
		must(t, err)
		content[0]++
		must(t, os.WriteFile(segment, content, fileMode))
		_, err = reopen(dir)
		wantError[*CorruptError](t, "opening the log", err)
	})
}
