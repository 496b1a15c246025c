package audit

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

const testTimeout = 30 * time.Second

// testEntry returns an entry with the given number of commands. Its content is
// derived from index.
func testEntry(t testing.TB, index uint64, commands int) Entry {
	t.Helper()
	e := Entry{Index: index, Term: 1 + index/10}
	var encoded [][]byte
	var origins []*fsm.Origin
	for i := range commands {
		id := tree.UUID{1, 2, 3, 4, 5, 6, 0x70, 8, byte(index), byte(i)}
		name := fmt.Sprintf("CUSTOM_%d_%d", index, i)
		b, err := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{tree.CreateTrait{Trait: name}}}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		encoded = append(encoded, b)
		origins = append(origins, &fsm.Origin{User: "user", Project: "project", Action: "action", Request: fmt.Sprint("req-", index, "-", i)})
		e.Results = append(e.Results, fsm.Result{Index: index})
	}
	e.Data = fsm.EncodeOrigins(tree.Time(index)*1e6, encoded, origins)
	return e
}

type testWriter struct {
	*Writer
	t testing.TB
}

func (w testWriter) add(from, to uint64, commands int) {
	w.t.Helper()
	for i := from; i <= to; i++ {
		if err := w.Add(testEntry(w.t, i, commands)); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w testWriter) close() {
	w.t.Helper()
	if err := w.Close(); err != nil {
		w.t.Fatal(err)
	}
}

func open(t testing.TB, dir string, adapt ...func(*Options)) testWriter {
	t.Helper()
	o := Options{
		Node: "n1", Cluster: func() string { return "c1" }, FileBytes: 1 << 20, Files: 100, Stall: testTimeout,
		Failed: func(err error) { t.Errorf("the audit failed: %v", err) },
	}
	for _, f := range adapt {
		f(&o)
	}
	w, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	return testWriter{w, t}
}

func smallFiles(o *Options) { o.FileBytes = 3000 }

// mustVerify returns the report of a chain, and fails the test if it is broken.
func mustVerify(t testing.TB, dir string) Report {
	t.Helper()
	r, err := Verify(dir)
	if err != nil || r.Broken != nil {
		t.Fatalf("broken %+v, error %v", r.Broken, err)
	}
	return r
}

// listLines describes each line of a chain: a change as index.command, and other
// lines by kind and index.
func listLines(t testing.TB, dir string) (all []string) {
	t.Helper()
	for l, err := range Lines(dir) {
		if err != nil {
			t.Fatal(err)
		}
		switch r := l.Record; r.Kind {
		case Change:
			all = append(all, fmt.Sprintf("%d.%d", r.Index, r.Command))
		case Gap:
			all = append(all, fmt.Sprintf("gap %d-%d", r.Gap[0], r.Gap[1]))
		default:
			all = append(all, fmt.Sprintf("%s %d", r.Kind, r.Index))
		}
	}
	return all
}

func wantLines(t testing.TB, dir string, want ...string) {
	t.Helper()
	if have := listLines(t, dir); !slices.Equal(have, want) {
		t.Errorf("the audit has %q\nwant %q", have, want)
	}
}

func TestRecordFields(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	e := testEntry(t, 7, 3)
	e.Results[1] = fsm.Result{Index: 7, Refused: &tree.Error{Code: tree.CodeConflict}}
	e.Results[2] = fsm.Result{Index: 5, Replayed: true}
	if err := w.Add(e); err != nil {
		t.Fatal(err)
	}
	if err := w.Add(Entry{Index: 8, Term: 1, Members: []string{"n1@a at h:1 voter"}, Time: time.Unix(9, 0).UTC()}); err != nil {
		t.Fatal(err)
	}
	w.close()
	var have []Record
	for l, err := range Lines(dir) {
		if err != nil {
			t.Fatal(err)
		}
		have = append(have, l.Record)
	}
	if len(have) != 5 {
		t.Fatalf("%d lines", len(have))
	}
	want := Record{
		Kind: Change, Index: 7, Term: 1, Time: time.Unix(7, 0).UTC(), User: "user", Project: "project", Action: "action",
		APIRequest: "req-7-0", RequestID: "01020304-0506-7008-0700-000000000000", Ops: []string{"create_trait"},
		Targets: []string{"trait:CUSTOM_7_0"}, Outcome: Applied,
	}
	if !sameRecord(have[1], want) {
		t.Errorf("line %+v\nwant %+v", have[1], want)
	}
	if have[2].Outcome != tree.CodeConflict.String() || have[2].Replayed {
		t.Errorf("the refused one: %+v", have[2])
	}
	if have[3].Outcome != Applied || !have[3].Replayed || have[3].First != 5 {
		t.Errorf("the repeated one: %+v", have[3])
	}
	if have[4].Kind != Members || !slices.Equal(have[4].Targets, []string{"member:n1@a at h:1 voter"}) {
		t.Errorf("the members: %+v", have[4])
	}
}

// A join token record names the creator and the node, and contains nothing of the
// secret.
func TestJoinTokenRecords(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	token := fsm.JoinToken{ID: "0123", Hash: [32]byte{1: 7}, Node: "n4", By: "ann"}
	for i, change := range []fsm.JoinTokenChange{
		{Op: fsm.JoinTokenMake, Token: token},
		{Op: fsm.JoinTokenUse, Token: fsm.JoinToken{ID: "0123", Hash: token.Hash, Node: "n4", UsedBy: "n4@a"}},
		{Op: fsm.JoinTokenRevoke, Token: fsm.JoinToken{ID: "0123", By: "bob"}},
	} {
		if err := w.Add(Entry{Index: uint64(7 + i), Term: 1, Data: fsm.EncodeJoinToken(1_000_000, change)}); err != nil { //nolint:gosec // three of them
			t.Fatal(err)
		}
	}
	w.close()
	// After a restart, existing lines are not written again.
	w = open(t, dir)
	if err := w.Add(Entry{Index: 9, Term: 1, Data: fsm.EncodeJoinToken(1_000_000, fsm.JoinTokenChange{Op: fsm.JoinTokenRevoke, Token: token})}); err != nil {
		t.Fatal(err)
	}
	w.close()
	mustVerify(t, dir)
	var have []string
	for l, err := range Lines(dir) {
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Record; r.Kind == JoinToken {
			have = append(have, fmt.Sprint(r.Index, " ", r.User, " ", r.Ops, " ", r.Targets))
		}
	}
	if want := []string{
		"7 ann [make] [token:0123 node:n4]", "8  [use] [token:0123 node:n4 member:n4@a]", "9 bob [revoke] [token:0123]",
	}; !slices.Equal(have, want) {
		t.Errorf("the audit has %q\nwant %q", have, want)
	}
}

func sameRecord(a, b Record) bool {
	x, _, errX := appendLine(nil, lineHash{}, &a)
	y, _, errY := appendLine(nil, lineHash{}, &b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// A request that is not in the Raft log is audited and can be found by user. To
// older versions, its line looks like a Through.
func TestRequestRecords(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	request := Record{Time: time.Unix(1, 0).UTC(), User: "mallory", Action: "treenode:cluster:write", Ops: []string{"DELETE /v1/cluster/members/n2"}, Outcome: "forbidden"}
	w.Note(request)
	w.add(1, 2, 2)
	w.Note(request)
	w.add(3, 3, 2)
	w.close()
	w = open(t, dir)
	w.Note(request)
	w.add(3, 4, 1)
	w.close()
	wantLines(t, dir, "begin 0", "request 0", "1.0", "1.1", "2.0", "2.1", "request 2", "3.0", "3.1", "request 3", "4.0")
	if r := mustVerify(t, dir); r.Changes != 7 || len(r.Gaps) != 0 {
		t.Errorf("Verify() = %+v, want 7 changes and no gaps", r)
	}
	page, err := Search(t.Context(), dir, Query{User: "mallory", Limit: 10})
	if err != nil || len(page.Records) != 3 {
		t.Fatalf("Search() = %+v, %v; want 3 records", page, err)
	}
	if got := page.Records[0]; !reflect.DeepEqual(got.Ops, request.Ops) || got.Outcome != "forbidden" {
		t.Errorf("the first record has the ops %q and the outcome %s, want %q and forbidden", got.Ops, got.Outcome, request.Ops)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(files) == 0 {
		t.Fatalf("audit files = %q, %v; want at least one", files, err)
	}
	for _, f := range files {
		if b, err := os.ReadFile(f); err != nil || bytes.Contains(b, []byte(`"kind":"request"`)) {
			t.Errorf("%s has a kind that older programs do not know, or %v", f, err)
		}
	}
}

func TestTargetsAreBounded(t *testing.T) {
	for _, op := range fsm.Ops() {
		var r Record
		r.addTargets(op) // must not panic on a zero operation
	}
	var claim tree.Claim
	for i := range 100 {
		claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{
			Consumer: tree.UUID{byte(i)}, Allocations: []tree.AllocationOf{{Provider: tree.ByName("p")}},
		})
	}
	var r Record
	r.addTargets(claim)
	r.addTargets(tree.RemoveProvider{Provider: tree.ByName(strings.Repeat("x", 1<<20))})
	line, _, err := appendLine(nil, lineHash{}, &r)
	if err != nil || len(line) > maxLine/4 {
		t.Errorf("appendLine() = %d bytes, %v; want at most %d", len(line), err, maxLine/4)
	}
	if len(r.Targets) != maxTargets || r.More != 201-maxTargets {
		t.Errorf("got %d targets and %d more, want %d and %d", len(r.Targets), r.More, maxTargets, 201-maxTargets)
	}
}

// Entries that are applied again after a restart are not written twice, after
// whichever line the crash occurred.
func TestRestartWritesNothingTwice(t *testing.T) {
	whole := t.TempDir()
	w := open(t, whole)
	w.add(1, 4, 3)
	w.close()
	content, err := os.ReadFile(filepath.Join(whole, fileName(1)))
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfter(content, []byte("\n"))
	var want []string
	for i := 1; i <= 6; i++ {
		for c := range 3 {
			want = append(want, fmt.Sprintf("%d.%d", i, c))
		}
	}
	for end := 1; end < len(lines); end++ {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, fileName(1)), bytes.Join(lines[:end], nil), 0o600); err != nil {
			t.Fatal(err)
		}
		again := open(t, dir)
		again.add(1, 6, 3)
		again.close()
		wantLines(t, dir, append([]string{"begin 0"}, want...)...)
		mustVerify(t, dir)
	}
}

// Wherever a crash tears the last line, the remainder is truncated, the truncation
// is recorded, and the line is written again.
func TestTornLine(t *testing.T) {
	whole := t.TempDir()
	w := open(t, whole)
	w.add(1, 3, 2)
	w.close()
	content, err := os.ReadFile(filepath.Join(whole, fileName(1)))
	if err != nil {
		t.Fatal(err)
	}
	last := bytes.LastIndexByte(content[:len(content)-1], '\n') + 1
	for _, torn := range []int{1, 2, 70, 100, len(content) - last - 1} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, fileName(1)), content[:last+torn], 0o600); err != nil {
			t.Fatal(err)
		}
		if r := mustVerify(t, dir); !r.Unfinished || r.Last != 3 {
			t.Errorf("before the start: %+v", r)
		}
		open(t, dir).close() // a second restart loses nothing
		again := open(t, dir)
		again.add(2, 4, 2)
		again.close()
		wantLines(t, dir, "begin 0", "1.0", "1.1", "2.0", "2.1", "3.0", "torn 3", "3.1", "4.0", "4.1")
		if r := mustVerify(t, dir); r.Torn != 1 || r.Unfinished {
			t.Errorf("report %+v", r)
		}
	}
	// Tear the first line of a file.
	begin := bytes.IndexByte(content, '\n')
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, fileName(1)), content[:begin], 0o600); err != nil {
		t.Fatal(err)
	}
	again := open(t, dir)
	again.add(1, 1, 1)
	again.close()
	wantLines(t, dir, "begin 0", "torn 0", "1.0")
}

func TestRotation(t *testing.T) {
	dir := t.TempDir()
	few := func(o *Options) { o.Files = 3 }
	w := open(t, dir, smallFiles, few)
	w.add(1, 30, 1)
	w.close()
	w = open(t, dir, smallFiles, few)
	w.add(25, 60, 1)
	w.close()
	r := mustVerify(t, dir)
	if r.Files != 3 || r.Last != 60 {
		t.Errorf("got %d files up to entry %d, want 3 up to 60", r.Files, r.Last)
	}
	if r.After == "" || r.First < 2 {
		t.Errorf("the log begins at entry %d after the hash %q, want a later entry than 1, and a hash", r.First, r.After)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(files) != 3 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, path := range append(files, indexesIn(t, dir)...) {
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != 0o600 || info.Size() > 5000 {
			t.Errorf("Stat(%s) = %+v, %v; want mode 0600 and at most 5000 bytes", path, info, err)
		}
	}
}

// Verify locates every modified, removed, duplicated or moved line, and every
// removed file.
func TestVerifyFindsTheFirstBrokenLine(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, smallFiles)
	w.add(1, 20, 1)
	w.close()
	r := mustVerify(t, dir)
	if r.Files != 3 {
		t.Fatalf("%d files", r.Files)
	}
	for number := 1; number <= r.Files; number++ {
		path := filepath.Join(dir, fileName(number))
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines := bytes.SplitAfter(content, []byte("\n"))
		lines = lines[:len(lines)-1]
		try := func(what string, changed [][]byte, line int, file int) {
			t.Helper()
			if err := os.WriteFile(path, bytes.Join(changed, nil), 0o600); err != nil {
				t.Fatal(err)
			}
			have, err := Verify(dir)
			if err != nil || have.Broken == nil {
				t.Fatalf("%s: Verify() = %+v, %v; want a broken chain", what, have, err)
			}
			if have.Broken.File != fileName(file) || have.Broken.Line != line {
				t.Errorf("%s: the chain breaks at %+v, want %s, line %d", what, have.Broken, fileName(file), line)
			}
		}
		for i, line := range lines {
			for _, at := range []int{0, 12, 90, len(line) / 2, len(line) - 20, len(line) - 2} {
				changed := slices.Clone(lines)
				changed[i] = bytes.Clone(line)
				changed[i][at] ^= 1
				try(fmt.Sprintf("file %d, line %d, byte %d", number, i+1, at), changed, i+1, number)
			}
			if i < len(lines)-1 {
				try(fmt.Sprintf("file %d without line %d", number, i+1), slices.Delete(slices.Clone(lines), i, i+1), i+1, number)
				moved := slices.Clone(lines)
				moved[i], moved[i+1] = moved[i+1], moved[i]
				try(fmt.Sprintf("file %d, line %d moved", number, i+1), moved, i+1, number)
			}
			try(fmt.Sprintf("file %d, line %d twice", number, i+1), slices.Insert(slices.Clone(lines), i, line), i+2, number)
		}
		if number < r.Files {
			try(fmt.Sprintf("file %d without its last line", number), lines[:len(lines)-1], 1, number+1)
			try(fmt.Sprintf("file %d torn", number), [][]byte{content[:len(content)-1]}, len(lines), number)
		}
		if number == 2 {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
			have, err := Verify(dir)
			if err != nil || have.Broken == nil {
				t.Fatalf("without file 2: Verify() = %+v, %v; want a broken chain", have, err)
			}
			if have.Broken.File != fileName(3) || have.Broken.Line != 1 {
				t.Errorf("without file 2: the chain breaks at %+v, want %s, line 1", have.Broken, fileName(3))
			}
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	mustVerify(t, dir)
}

// A forged line with a valid checksum still breaks the chain.
func TestVerifyFindsAForgedLine(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	w.add(1, 3, 1)
	w.close()
	path := filepath.Join(dir, fileName(1))
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfter(content, []byte("\n"))
	r, prev, _, err := parseLine(bytes.TrimSpace(lines[2]))
	if err != nil {
		t.Fatal(err)
	}
	r.User = "somebody-else"
	if lines[2], _, err = appendLine(nil, prev, &r); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, bytes.Join(lines, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	report, err := Verify(dir)
	if err != nil || report.Broken == nil {
		t.Fatalf("Verify() = %+v, %v; want a broken chain", report, err)
	}
	if report.Broken.Line != 4 || report.Broken.Reason != errBrokenChain.Error() {
		t.Errorf("the chain breaks at %+v, want line 4 and the reason %q", report.Broken, errBrokenChain)
	}
	// If the whole chain is rewritten, comparing with another node reveals it.
	other := t.TempDir()
	w = open(t, other)
	w.add(1, 3, 1)
	w.close()
	all := []Record{}
	for l, err := range Lines(other) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, l.Record)
	}
	all[2].User = "somebody-else"
	var rewritten []byte
	last := lineHash{}
	for i := range all {
		if rewritten, last, err = appendLine(rewritten, last, &all[i]); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path, rewritten, 0o600); err != nil {
		t.Fatal(err)
	}
	a, b := mustVerify(t, dir), mustVerify(t, other)
	c, err := Compare(a, b)
	if err != nil || c.Difference == nil {
		t.Fatalf("Compare() = %+v, %v; want a difference", c, err)
	}
	if c.Difference.Index != 2 {
		t.Errorf("the logs differ at index %d, want 2", c.Difference.Index)
	}
	if d := c.Difference; d.A.User != "somebody-else" || d.B.User != "user" {
		t.Errorf("got the users %q and %q, want somebody-else and user", d.A.User, d.B.User)
	}
}

func TestGaps(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	must(t, w.Restored(10)) // auditing started late
	w.add(11, 12, 1)
	must(t, w.Sync(15)) // 13 to 15 are entries without commands
	must(t, w.Restored(12))
	must(t, w.Restored(15)) // a local snapshot
	w.add(16, 16, 2)
	must(t, w.Sync(16))
	w.close()
	w = open(t, dir)
	must(t, w.Restored(16))
	w.add(17, 17, 1)
	must(t, w.Restored(30)) // a snapshot from the leader
	w.add(31, 31, 1)
	w.close()
	wantLines(t, dir, "begin 0", "gap 1-10", "11.0", "12.0", "through 15", "16.0", "16.1", "through 16", "17.0", "gap 18-30", "31.0")
	if r := mustVerify(t, dir); !slices.Equal(r.Gaps, [][2]uint64{{1, 10}, {18, 30}}) {
		t.Errorf("gaps %v", r.Gaps)
	}
}

// The audit log continues after a recovery rewinds the Raft log, and after a change
// of cluster.
func TestRewoundLogAndNewCluster(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	w.add(1, 8, 1)
	e := testEntry(t, 6, 1)
	e.Term = 9
	if err := w.Add(e); err != nil {
		t.Fatal(err)
	}
	w.close()
	w = open(t, dir, func(o *Options) { o.Cluster = func() string { return "c2" } })
	w.add(1, 2, 1)
	w.close()
	wantLines(t, dir, "begin 0", "1.0", "2.0", "3.0", "4.0", "5.0", "6.0", "7.0", "8.0", "rewound 5", "6.0", "begin 0", "1.0", "2.0")
	if r := mustVerify(t, dir); r.Rewound != 1 || r.Cluster != "c2" || r.from != 1 {
		t.Errorf("report %+v", r)
	}
}

func TestOpenRejectsForeignOrCorruptAudit(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	w.add(1, 1, 1)
	w.close()
	_, err := Open(dir, Options{Node: "n2", Cluster: func() string { return "c1" }})
	if corruption := new(CorruptionError); !errors.As(err, &corruption) {
		t.Errorf("error %v", err)
	}
	path := filepath.Join(dir, fileName(1))
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)-100] ^= 1 // in the last line
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = Open(dir, Options{Node: "n1", Cluster: func() string { return "c1" }})
	if corruption := new(CorruptionError); !errors.As(err, &corruption) || corruption.Path != path {
		t.Errorf("error %v, want one that names %s", err, path)
	}
}

// A write failure is reported once, and every call returns.
func TestFailure(t *testing.T) {
	dir := t.TempDir()
	failures := make(chan error, 2)
	w := open(t, dir, smallFiles, func(o *Options) { o.Failed = func(err error) { failures <- err } })
	if err := os.Mkdir(filepath.Join(dir, fileName(2)), 0o700); err != nil { // blocks the next file
		t.Fatal(err)
	}
	var err error
	for i := uint64(1); err == nil && i < 1000; i++ {
		if err = w.Add(testEntry(t, i, 1)); err == nil {
			err = w.Sync(i)
		}
	}
	failed := new(WriteError)
	if !errors.As(err, &failed) || !errors.As(<-failures, &failed) {
		t.Errorf("error %v", err)
	}
	if err := w.Close(); !errors.As(err, &failed) {
		t.Errorf("Close returned %v", err)
	}
	// The writer has both failed and ended, and its queue has room. A select may pick any of these.
	for range 100 {
		if err := w.Add(testEntry(t, 1, 1)); !errors.As(err, &failed) {
			t.Fatalf("Add after the failure returned %v, want a *WriteError", err)
		}
		if err := w.Sync(1); !errors.As(err, &failed) {
			t.Fatalf("Sync after the failure returned %v, want a *WriteError", err)
		}
	}
}

func TestSyncReportsItsOwnFailure(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, func(o *Options) { o.Failed = func(error) {} })
	if err := os.Mkdir(filepath.Join(dir, fileName(1)), 0o700); err != nil { // blocks the first file
		t.Fatal(err)
	}
	if err := w.Sync(1); !errors.As(err, new(*WriteError)) {
		t.Errorf("Sync returned %v, want a *WriteError", err)
	}
	<-w.done
}

func TestStalledDiskTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures, hang := make(chan error, 1), make(chan struct{})
		w := open(t, t.TempDir(), func(o *Options) {
			o.Stall = 20 * time.Millisecond
			o.Failed = func(err error) { failures <- err }
			o.Cluster = func() string { <-hang; return "c1" }
		})
		var err error
		for i := uint64(1); err == nil && i < 10*maxQueue; i++ {
			err = w.Add(testEntry(t, i, 1))
		}
		if !errors.Is(err, errStalled) || !errors.Is(<-failures, errStalled) {
			t.Errorf("error %v", err)
		}
		if err := w.Sync(1); !errors.Is(err, errStalled) {
			t.Errorf("Sync returned %v", err)
		}
		close(hang)
		<-w.done // Close waits only for Stall, and the writer still creates a file
	})
}

// FuzzLines feeds arbitrary files to the readers. They must terminate, and must
// agree on where a valid chain ends.
func FuzzLines(f *testing.F) {
	dir := f.TempDir()
	w := open(f, dir)
	w.add(1, 2, 2)
	w.close()
	content, err := os.ReadFile(filepath.Join(dir, fileName(1)))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(content)
	f.Add(bytes.TrimSuffix(content, []byte("\n")))
	f.Fuzz(func(t *testing.T, b []byte) {
		walked := walker{dir: "dir"}
		_, broken := walked.read(fileName(1), true, bytes.NewReader(b), func(Line) bool { return true })
		end, err := parseTail("file", bytes.NewReader(b), int64(len(b)))
		if broken == nil && err != nil {
			t.Errorf("a chain that is whole has no end: %v", err)
		}
		if broken == nil && walked.started {
			if got := end.size + end.torn; got != int64(len(b)) {
				t.Errorf("the end accounts for %d bytes, want %d", got, len(b))
			}
			if end.last != walked.last {
				t.Errorf("the end is %+v, want that of the chain, %+v", end.last, walked.last)
			}
		}
	})
}

// FuzzLine checks that a parsed line survives a round trip through appendLine,
// apart from unknown fields.
func FuzzLine(f *testing.F) {
	line, _, err := appendLine(nil, lineHash{1}, &Record{Kind: Gap, Index: 7, Gap: &[2]uint64{1, 7}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(bytes.TrimSpace(line))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, prev, content, err := parseLine(b)
		if err != nil {
			return
		}
		again, _, err := appendLine(nil, prev, &r)
		if err != nil {
			t.Fatal(err)
		}
		back, prevAgain, _, err := parseLine(bytes.TrimSpace(again))
		if err != nil || prev != prevAgain || !sameRecord(back, r) {
			t.Errorf("%s is read as %+v and written as %s", content, r, again)
		}
	})
}

// Lines that only one log has are a difference, unless the other log has a gap there, or ends before them.
func TestCompareFindsMissingLines(t *testing.T) {
	report := func(commands ...int) Report { // by entry; -1 is a gap
		dir := t.TempDir()
		w := open(t, dir)
		for i, n := range commands {
			if index := uint64(i + 1); n > 0 {
				w.add(index, index, n)
			} else if n < 0 {
				_ = w.Restored(index) // close reports a failure
			}
		}
		w.close()
		return mustVerify(t, dir)
	}
	whole := report(2, 2, 2)
	for _, c := range []struct {
		commands []int
		want     uint64 // the index of the difference
	}{{[]int{2, 0, 2}, 2}, {[]int{1, 2, 2}, 1}, {[]int{2, -1, 2}, 0}, {[]int{2, 1}, 0}} {
		other := report(c.commands...)
		for _, pair := range [][2]Report{{whole, other}, {other, whole}} {
			result, err := Compare(pair[0], pair[1])
			var got uint64
			if result.Difference != nil {
				got = result.Difference.Index
			}
			if err != nil || got != c.want {
				t.Errorf("with the commands %v: got a difference at %d, %v; want %d (0 for none)", c.commands, got, err, c.want)
			}
		}
	}
}

func TestCompareAcceptsBothSpellingsOfAnInvalidByte(t *testing.T) {
	// report returns the report of a log whose user has the given JSON text as a name.
	report := func(name string) Report {
		dir := t.TempDir()
		w := open(t, dir)
		w.add(1, 2, 1)
		w.close()
		path := filepath.Join(dir, fileName(1))
		original, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var edited []byte
		var prev lineHash
		for line := range strings.Lines(string(original)) {
			content := line[linePrefixLen:strings.LastIndex(line, lineSum)]
			line = fmt.Sprintf("%s%x%s%s", linePrefix, prev, lineMiddle, strings.Replace(content, `:"user"`, `:"`+name+`"`, 1))
			line = fmt.Sprintf("%s%s%x%s", line, lineSum, sha256.Sum256([]byte(line)), lineSuffix)
			edited, prev = append(edited, line+"\n"...), sha256.Sum256([]byte(line))
		}
		if err := os.WriteFile(path, edited, 0o600); err != nil {
			t.Fatal(err)
		}
		return mustVerify(t, dir)
	}
	for name, wantEqual := range map[string]bool{"\ufffd": true, "?": false} {
		if got, err := Compare(report(`\ufffd`), report(name)); err != nil || (got.Difference == nil) != wantEqual {
			t.Errorf("beside %q: got the difference %+v and the error %v, want equal logs: %t", name, got.Difference, err, wantEqual)
		}
	}
}

// A chain of valid hashes is still broken if its lines are not those that a writer produces.
func TestVerifyChecksOrderAndHeader(t *testing.T) {
	header := Record{Kind: Begin, Format: lineFormat, File: fileName(1)}
	for _, c := range []struct {
		prev    lineHash
		records []Record
		want    error
	}{
		{lineHash{}, []Record{{Kind: Begin, Format: lineFormat, File: fileName(2)}}, errFileName},
		{lineHash{1}, []Record{header}, errBrokenChain},
		{lineHash{}, []Record{header, {Kind: Change, Index: 2}, {Kind: Change, Index: 1}}, errIndexDecreased},
		{lineHash{}, []Record{header, {Kind: Change, Index: 2}, {Kind: Change, Index: 2}}, errIndexDecreased},
	} {
		var content []byte
		var err error
		for _, r := range c.records {
			if content, c.prev, err = appendLine(content, c.prev, &r); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := new(walker).read(fileName(1), true, bytes.NewReader(content), func(Line) bool { return true }); !errors.Is(err, c.want) {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}
