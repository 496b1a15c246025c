package logstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A power failure may leave any part of a write to the last segment, and nothing that follows it.
func TestTornEndOfSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			empty       bool // the log has been compacted completely
			write       func(*Store) error
			whole, torn uint64 // the last index afterwards
		}{
			"full segment": {false, func(s *Store) error { return s.StoreLog(&raft.Log{Index: 9, Data: make([]byte, testSegmentBytes)}) }, 9, 8},
			"truncation":   {false, func(s *Store) error { return s.DeleteRange(7, 8) }, 8, 8},
			"first batch":  {true, func(s *Store) error { return s.StoreLogs(makeLogs(9, 2)) }, 10, 0},
		} {
			path, before := filepath.Join(t.TempDir(), "log"), t.TempDir()
			s, err := openSmallWAL(path, Options{})
			must(t, err)
			mustStore(t, s, makeLogs(1, 8)...)
			if c.empty {
				must(t, s.DeleteRange(1, 8))
			}
			copyDir(t, path, before)
			segments, err := listSegments(path)
			must(t, err)
			must(t, c.write(s))
			mustClose(t, s)
			written, err := os.ReadFile(segments[0])
			must(t, err)
			end := (len(bytes.TrimRight(written, "\x00")) + 7) / 8 * 8

			// The write ends with 8 bytes of a header, 32 or more of an index, and 8 of a checksum.
			for _, lost := range [][2]int{{0, 0}, {8, 0}, {24, 0}, {32, 16}, {48, 24}} {
				crashed := t.TempDir()
				copyDir(t, before, crashed)
				content := bytes.Clone(written)
				clear(content[end-lost[0] : end-lost[1]])
				must(t, os.WriteFile(filepath.Join(crashed, filepath.Base(segments[0])), content, fileMode))
				want := c.torn
				if bytes.Equal(content, written) {
					want = c.whole
				}
				for range 2 {
					s, err := openSmallWAL(crashed, Options{})
					if err != nil {
						t.Fatalf("%s without the bytes %v before its end: got %v, want the log to open", name, lost, err)
					}
					if _, last := s.Range(); last != want {
						t.Fatalf("%s without the bytes %v before its end: the last index is %d, want %d", name, lost, last, want)
					}
					want++
					mustStore(t, s, makeLogs(want, 1)...)
					must(t, s.Scrub(t.Context(), nil))
					mustClose(t, s)
				}
			}
		}
	})
}

// The library deletes a sealed segment whose last index is listed too low.
func TestCompactionAfterInterruptedRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := threeBatches(t)
		dir, segment := crashImage(t, w), segmentsOf(t, w.path)[0]
		mustStore(t, s, &raft.Log{Index: 7, Data: make([]byte, testSegmentBytes)})
		full, err := os.ReadFile(segment)
		must(t, err)
		must(t, os.WriteFile(segmentsOf(t, dir)[0], full, fileMode))
		s, err = openSmallWAL(dir, Options{})
		must(t, err)
		defer s.Close()
		must(t, s.DeleteRange(1, 2))
		wantEntries(t, s, makeLogs(3, 4))
	})
}

// Its remains could later be taken for entries of the log.
func TestTornFirstBatchIsErased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w := threeBatches(t)
		dir := crashImage(t, w)
		must(t, os.Remove(filepath.Join(dir, endFile)))
		eraseFrom(t, dir, 2)
		if last, err := reopen(dir); last != 0 || err != nil {
			t.Errorf("got the last index %d and the error %v, want an empty log", last, err)
		}
		if onDisk(t, dir, "entry 1") {
			t.Error("the first entry of the batch is still on disk, want it erased")
		}
	})
}
