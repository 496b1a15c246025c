package audit

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// writeAudit writes an audit log with one command per operation, followed by a gap.
// It returns the final state.
func writeAudit(t testing.TB, dir string, ops ...tree.Op) *tree.State {
	t.Helper()
	return writeAuditAtLevel(t, dir, fsm.EncodeLevel(1e15, fsm.LevelRules, [16]byte{}), slices.Collect(slices.Chunk(ops, 1)))
}

// writeAuditAtLevel is like writeAudit, but writes transactions, after an entry that sets the log's level.
func writeAuditAtLevel(t testing.TB, dir string, level []byte, txns [][]tree.Op) *tree.State {
	t.Helper()
	w := open(t, dir)
	m := fsm.New(nil)
	if _, err := m.Apply(1, level); err != nil {
		t.Fatal(err)
	}
	last := uint64(1)
	for i, ops := range txns {
		id := tree.UUID{0, 0xe8, 0xd4, 0xa5, 0x10, 0, 0x70, byte(i)} // timestamp 1e15 µs
		command, err := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: ops}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		last++
		e := Entry{Index: last, Term: 1, Data: fsm.EncodeBatch(1e15, [][]byte{command})}
		if e.Results, err = m.Apply(e.Index, e.Data); err != nil {
			t.Fatalf("Apply(%s) failed: %v", ops[0].Kind(), err)
		}
		if err := w.Add(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Restored(last + 10); err != nil {
		t.Fatal(err)
	}
	w.close()
	return m.View().Tree
}

func TestHistory(t *testing.T) {
	vcpu := func(provider string, n int64) []tree.AllocationOf {
		return []tree.AllocationOf{{Provider: tree.ByName(provider), Class: "VCPU", Amount: n}}
	}
	claim := func(consumer byte, project, provider string, n int64) tree.Op {
		return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{consumer}, Project: project, User: "u", Allocations: vcpu(provider, n)}}}
	}
	dir := t.TempDir()
	writeAudit(t, dir,
		hosts(3, "host"),               // 2
		claim(7, "web", "host000", 1),  // 3
		claim(7, "", "host000", 2),     // 4
		claim(8, "shop", "host001", 1), // 5
		claim(7, "", "host001", 2),     // 6
		tree.RenameProvider{Provider: tree.ByName("host000"), NewName: "old"}, // 7
		claim(9, "web", "old", 1),                                                       // 8
		tree.Release{Consumers: []tree.UUID{{7}}},                                       // 9
		tree.RemoveProvider{Provider: tree.ByName("host002")},                           // 10
		tree.RemoveProvider{Provider: tree.ByName("host002")},                           // 11, rejected
		tree.MoveProvider{Provider: tree.ByName("old"), Parent: tree.ByName("host001")}, // 12
		claim(9, "", "old", 3),                                                          // 13
		tree.SetInventories{Provider: tree.ByName("host001"), Inventories: []tree.InventoryOf{
			{Class: "VCPU", Total: 16, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One},
		}}, // 14
	)
	first, third, nine := tree.UUID{2, 0, 0}.String(), tree.UUID{2, 0, 2}.String(), tree.UUID{9}.String()
	for _, c := range []struct {
		what string
		q    HistoryQuery
		want string
	}{
		{"a name that is another's past", HistoryQuery{Names: []string{"host000"}}, "gap 7 renamed 6 moved 4 resized 3 claimed 2 created"},
		{"all that had a name", HistoryQuery{Names: []string{"host000"}, Gone: true}, "gap 13 resized 12 moved 8 claimed 7 renamed 6 moved 4 resized 3 claimed 2 created"},
		{"its UUID", HistoryQuery{Names: []string{first}}, "gap 13 resized 12 moved 8 claimed 7 renamed 6 moved 4 resized 3 claimed 2 created"},
		{"name and UUID", HistoryQuery{Names: []string{"old", first}}, "gap 13 resized 12 moved 8 claimed 7 renamed 6 moved 4 resized 3 claimed 2 created"},
		{"what is gone, by its name", HistoryQuery{Names: []string{"host002"}}, "gap 10 removed 2 created"},
		{"and by its UUID", HistoryQuery{Names: []string{"provider:" + third}}, "gap 10 removed 2 created"},
		{"a consumer", HistoryQuery{Names: []string{tree.UUID{7}.String()}}, "gap 9 released 6 moved 4 resized 3 claimed"},
		{"a project, with a consumer that left and one that is there", HistoryQuery{Project: "web", Consumers: []string{nine}},
			"gap 13 resized 9 released 8 claimed 6 moved 4 resized 3 claimed"},
		{"inventories", HistoryQuery{Names: []string{"host001"}}, "gap 14 resized 12 move_provider 9 released 6 moved 5 claimed 2 created"},
		{"nothing", HistoryQuery{Names: []string{"nothing"}}, "gap"},
	} {
		for _, c.q.Limit = range []int{1, 100} {
			for _, indexed := range []bool{false, true} {
				if dropIndexes(t, dir); indexed {
					buildFullIndexes(t, dir)
				}
				if got := historySummary(t, dir, c.q); got != c.want {
					t.Errorf("%s, %d at a time, indexed %t:\n%s\nwant\n%s", c.what, c.q.Limit, indexed, got, c.want)
				}
			}
		}
	}
	if known, err := KnownSince(dir); err != nil || known.Index != 2 || known.Time.IsZero() {
		t.Errorf("known since %+v, %v", known, err)
	}
}

// historySummary returns the indexes and actions from all pages of a history.
func historySummary(t testing.TB, dir string, q HistoryQuery) string {
	t.Helper()
	var all []string
	for {
		page, err := History(t.Context(), dir, q)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Records {
			if r.Kind == Change {
				all = append(all, fmt.Sprint(r.Index, " ", strings.Join(r.Did, ",")))
			} else {
				all = append(all, string(r.Kind))
			}
		}
		if q.After = page.Next; q.After == "" {
			return strings.Join(all, " ")
		}
	}
}

// A deleted object is found by its name, including in lines that use another name
// or none.
func TestHistoryOfDeletedObjects(t *testing.T) {
	dir, guest := t.TempDir(), tree.UUID{7}
	claim := func(amount int64) tree.Op {
		return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: guest, Project: "web", User: "u", Allocations: []tree.AllocationOf{
			{Provider: tree.ByName("host000"), Class: "VCPU", Amount: amount},
		}}}}
	}
	writeAudit(t, dir, hosts(2, "host"), claim(1), tree.SetName{Of: tree.OfConsumer, UUID: guest, Name: "train-7"}, claim(2),
		tree.Release{Consumers: []tree.UUID{guest}}, tree.RenameProvider{Provider: tree.ByName("host000"), NewName: "old"}, tree.RemoveProvider{Provider: tree.ByName("old")})
	for _, indexed := range []bool{false, true} {
		if indexed {
			buildFullIndexes(t, dir)
		}
		for name, want := range map[string]string{
			"train-7": "gap 6 released 5 resized 4 renamed 3 claimed", "consumer:train-7": "gap 6 released 5 resized 4 renamed 3 claimed",
			"old": "gap 8 removed 7 renamed 6 released 5 resized 3 claimed 2 created", "host000": "gap 8 removed 7 renamed 6 released 5 resized 3 claimed 2 created",
			"provider:train-7": "gap",
		} {
			if have := historySummary(t, dir, HistoryQuery{Names: []string{name}, Gone: true, Limit: 2}); have != want {
				t.Errorf("%s, indexed %t: %s, want %s", name, indexed, have, want)
			}
		}
	}
}

// A command whose changes did not fit in its line may have changed any object.
func TestHistoryOfTruncatedRecords(t *testing.T) {
	dir := t.TempDir()
	writeAudit(t, dir, hosts(1000, "host"), tree.RemoveProvider{Provider: tree.ByName("host900")}, tree.RemoveProvider{Provider: tree.ByName("host001")})
	for _, indexed := range []bool{false, true} {
		if indexed {
			buildFullIndexes(t, dir)
		}
		for name, want := range map[string]string{
			"host001": "gap 4 removed 2 created", "host900": "gap 3 removed 2 unknown", "nothing": "gap 2 unknown",
		} {
			if have := historySummary(t, dir, HistoryQuery{Names: []string{name}, Limit: 9}); have != want {
				t.Errorf("%s, indexed %t: %s, want %s", name, indexed, have, want)
			}
		}
	}
	page, err := History(t.Context(), dir, HistoryQuery{Names: []string{"nothing"}, Limit: 9})
	if err != nil {
		t.Fatal(err)
	}
	if r := page.Records[1]; len(r.Changes) > 0 || r.MoreChanges == 0 {
		t.Errorf("the values of others are told: %+v", r)
	}
}

// A command that repeats an inventory, and changes nothing, is in no object's history.
func TestHistoryOmitsRepeatedInventory(t *testing.T) {
	dir, inventory := t.TempDir(), hosts(40, "host")
	restate := []tree.Op{tree.CreateTrait{Trait: "CUSTOM_A"}}
	for i := range 40 {
		restate = append(restate, tree.ChangeTraits{Provider: tree.ByName(fmt.Sprintf("host%03d", i))})
	}
	w, m := open(t, dir), fsm.New(nil)
	if _, err := m.Apply(1, fsm.EncodeLevel(1e15, fsm.Level, [16]byte{})); err != nil {
		t.Fatal(err)
	}
	for i, ops := range [][]tree.Op{{inventory}, {inventory}, restate, {tree.RemoveProvider{Provider: tree.ByName("host039")}}} {
		command, err := fsm.Command{RequestID: tree.UUID{0, 0xe8, 0xd4, 0xa5, 0x10, 0, 0x70, byte(i)}, Txn: tree.Txn{Ops: ops}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		e := Entry{Index: uint64(2 + i), Term: 1, Data: fsm.EncodeOrigins(1e15, [][]byte{command}, []*fsm.Origin{{User: "sync", Client: "192.0.2.1"}})}
		if e.Results, err = m.Apply(e.Index, e.Data); err != nil || e.Results[0].Refused != nil {
			t.Fatalf("Apply(%s) = %+v, %v; want success", ops[0].Kind(), e.Results, err)
		}
		if err := w.Add(e); err != nil {
			t.Fatal(err)
		}
	}
	w.close()
	for name, want := range map[string]string{"host001": "2 created", "host039": "5 removed 2 created", "nothing": ""} {
		if got := historySummary(t, dir, HistoryQuery{Names: []string{name}, Limit: 9}); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// Lines from the first release have no values, and name objects only as the
// commands did.
func TestHistoryOfReleasedLines(t *testing.T) {
	dir := firstRelease(t)
	const claims, consumer = "6 claim", "c0000000-0000-4000-8000-000000000003"
	for _, indexed := range []bool{false, true} {
		if indexed {
			buildFullIndexes(t, dir)
		}
		for _, c := range []struct {
			q    HistoryQuery
			want string
		}{
			{HistoryQuery{Names: []string{"gone"}}, "7 remove_provider 5 create_resource_class,create_trait,populate,create_provider"},
			{HistoryQuery{Names: []string{consumer}}, "17 release 16 reshape " + claims},
			{HistoryQuery{Names: []string{tree.UUID{5}.String()}, Called: "provider:host-1"}, claims + " 5 create_resource_class,create_trait,populate,create_provider"},
			{HistoryQuery{Names: []string{tree.UUID{5}.String()}}, ""},
		} {
			if c.q.Limit = 2; historySummary(t, dir, c.q) != c.want {
				t.Errorf("%+v, indexed %t: %s, want %s", c.q, indexed, historySummary(t, dir, c.q), c.want)
			}
		}
	}
	if known, err := KnownSince(dir); err != nil || known.Index != 5 {
		t.Errorf("known since %+v, %v", known, err)
	}
}

// firstRelease unpacks the audit log that the first release wrote.
func firstRelease(t testing.TB) string {
	t.Helper()
	f, err := os.Open("../../cmd/treenode/processes/testdata/released/badf218/audit.tar.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for files := tar.NewReader(unzipped); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}
		content, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(header.Name)), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
