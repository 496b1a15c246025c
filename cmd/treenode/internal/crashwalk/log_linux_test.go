//go:build amd64 || arm64

package crashwalk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/treenode/treenode/cluster/logstore"
)

// logState is the content of a log store.
type logState struct{ first, last, term uint64 }

var termKey = []byte("CurrentTerm")

// logOperations change a log in every way that Raft does. Four entries fill a segment.
var logOperations = []struct {
	name  string
	do    func(*logstore.Store) error
	after logState
}{
	{"append", appendEntries(1, 2), logState{1, 2, 0}},
	{"vote", func(l *logstore.Store) error { return l.SetUint64(termKey, 7) }, logState{1, 2, 7}},
	{"fill a segment", appendEntries(3, 4), logState{1, 4, 7}},
	{"begin a segment", appendEntries(5, 6), logState{1, 6, 7}},
	{"vote again", func(l *logstore.Store) error { return l.SetUint64(termKey, 8) }, logState{1, 6, 8}},
	{"truncate a segment", deleteEntries(6, 6), logState{1, 5, 8}},
	{"truncate several segments", deleteEntries(4, 5), logState{1, 3, 8}},
	{"append again", appendEntries(4, 5), logState{1, 5, 8}},
	{"compact", deleteEntries(1, 4), logState{5, 5, 8}},
	{"delete all", deleteEntries(5, 5), logState{0, 0, 8}},
	{"continue after a snapshot", appendEntries(20, 21), logState{20, 21, 8}},
}

func entryData(index uint64) []byte { return bytes.Repeat([]byte{byte(index)}, 220) }

func appendEntries(first, last uint64) func(*logstore.Store) error {
	var entries []*raft.Log
	for index := first; index <= last; index++ {
		entries = append(entries, &raft.Log{Index: index, Term: 1, Data: entryData(index)})
	}
	return func(l *logstore.Store) error { return l.StoreLogs(entries) }
}

func deleteEntries(first, last uint64) func(*logstore.Store) error {
	return func(l *logstore.Store) error { return l.DeleteRange(first, last) }
}

func (s setting) openLog() (*logstore.Store, error) {
	return logstore.Open(filepath.Join(s.Root, "log"), logstore.Options{Engine: s.Engine, StallTimeout: waitTimeout})
}

func playLog(s setting) {
	report(prelude, nil)
	log, err := s.openLog()
	if !report("open", err) {
		if _, err := s.openLog(); err != nil { // a supervised node tries again in the same process
			panic(err)
		}
		return
	}
	for _, op := range logOperations {
		if !report(op.name, op.do(log)) {
			break
		}
	}
	report("close", log.Close())
}

// verifyLog checks that the log has the state before or after the operation that was in progress.
func verifyLog(r *run) {
	var before, after logState
	for _, op := range logOperations {
		after = op.after
		if !r.succeeded(op.name) {
			break
		}
		before = after
	}
	r.wantLog(before, after)
}

// wantLog checks that the log has one of two states, and accepts an entry.
func (r *run) wantLog(before, after logState) {
	t := r.t
	log, err := r.openLog()
	must(t, err)
	defer log.Close()
	var got logState
	got.first, got.last = log.Range()
	got.term, err = log.GetUint64(termKey)
	if !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		must(t, err)
	}
	if got != before && got != after {
		t.Fatalf("the log has %+v, want %+v or %+v", got, before, after)
	}
	must(t, appendEntries(got.last+1, got.last+1)(log))
	must(t, log.Close())
	log, err = r.openLog()
	must(t, err)
	defer log.Close()
	for index := max(got.first, 1); index <= got.last+1; index++ {
		var entry raft.Log
		if err := log.GetLog(index, &entry); err != nil || !bytes.Equal(entry.Data, entryData(index)) {
			t.Fatalf("entry %d: got %x, %v; want %x", index, entry.Data, err, entryData(index))
		}
	}
}

// prepareFullLog creates a log whose last segment is full, and whose other files don't say so yet.
func prepareFullLog(t *testing.T, s *setting) {
	log, err := s.openLog()
	must(t, err)
	must(t, appendEntries(1, 2)(log))
	earlier := map[string][]byte{}
	for _, name := range []string{"wal-meta.db", "end"} {
		path := filepath.Join(s.Root, "log", name)
		earlier[path], err = os.ReadFile(path)
		must(t, err)
	}
	must(t, errors.Join(appendEntries(3, 4)(log), log.Close()))
	for path, content := range earlier {
		must(t, os.WriteFile(path, content, 0o600))
	}
}

// prepareTornLog is like prepareFullLog, but the end of the segment's index is missing.
func prepareTornLog(t *testing.T, s *setting) {
	prepareFullLog(t, s)
	segments, err := filepath.Glob(filepath.Join(s.Root, "log", "*.wal"))
	must(t, err)
	info, err := os.Stat(segments[0])
	must(t, err)
	must(t, os.Truncate(segments[0], info.Size()-16))
}

func playRepair(s setting) {
	report(prelude, nil)
	if log, err := s.openLog(); report("open", err) {
		report("close", log.Close())
	}
}

func verifyRepair(last uint64) func(*run) {
	want := logState{first: 1, last: last}
	return func(r *run) { r.wantLog(want, want) }
}
