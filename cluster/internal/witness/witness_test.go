package witness

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

func TestCompare(t *testing.T) {
	known := Report{Server: "n1@a", Starts: 3, Nonce: "x", Term: 7, LastTerm: 7, LastIndex: 100}
	with := func(change func(*Report)) Report {
		c := known
		c.Starts, c.Nonce = 4, "y"
		change(&c)
		return c
	}
	for name, c := range map[string]struct {
		claimed Report
		forgot  bool
	}{
		"started again":                 {with(func(*Report) {}), false},
		"its log has grown":             {with(func(c *Report) { c.LastIndex = 101 }), false},
		"a later term replaced its end": {with(func(c *Report) { c.Term, c.LastTerm, c.LastIndex = 8, 8, 90 }), false},
		"told again":                    {known, false},
		"an earlier start":              {with(func(c *Report) { c.Starts = 3 }), true},
		"an earlier term":               {with(func(c *Report) { c.Term = 6 }), true},
		"a shorter log":                 {with(func(c *Report) { c.LastIndex = 99 }), true},
		"an older end":                  {with(func(c *Report) { c.LastTerm, c.LastIndex = 5, 200 }), true},
		"put back while it ran":         {with(func(c *Report) { c.Starts, c.Nonce, c.LastIndex = 3, "x", 99 }), true},
	} {
		if got := Compare(known, c.claimed); (got != nil) != c.forgot {
			t.Errorf("%s: %v, want forgotten %t", name, got, c.forgot)
		}
	}
}

// A follower learns of a term, reports it, and stops after that term's leader has truncated its log.
func TestTruncationIsNoRollback(t *testing.T) {
	known := Report{Server: "n1@a", Starts: 3, Nonce: "x", Term: 7, LastTerm: 6, LastIndex: 100}
	claimed := Report{Server: "n1@a", Starts: 4, Nonce: "y", Term: 7, LastTerm: 6, LastIndex: 99}
	if got := Compare(known, claimed); got != nil {
		t.Errorf("Compare() = %v, want nil", got)
	}
}

func TestRecords(t *testing.T) {
	var stored []Report
	saves, fails := 0, false
	r := &Records{Save: func(all []Report) error {
		if fails {
			return errors.New("the disk is full")
		}
		saves, stored = saves+1, slices.Clone(all)
		return nil
	}}
	report := func(c Report, rolledBack bool, saved int) {
		t.Helper()
		forgotten, err := r.Record(c)
		if err != nil || (forgotten != nil) != rolledBack || saves != saved {
			t.Fatalf("told %+v: %v, %v, saved %d times, want %d", c, forgotten, err, saves, saved)
		}
	}
	first := Report{Server: "n1@a", Starts: 1, Nonce: "x", Term: 1, LastTerm: 1, LastIndex: 5}
	report(first, false, 1) // a new start is saved immediately
	later := first
	later.LastIndex = 50
	report(later, false, 1)
	if err := r.Retain([]string{"n1@a"}); err != nil || saves != 2 || stored[0] != later {
		t.Fatalf("kept %+v, saved %d times: %v", stored, saves, err)
	}
	if err := r.Retain([]string{"n1@a"}); err != nil || saves != 2 {
		t.Fatalf("nothing new was saved again: %d, %v", saves, err)
	}
	// The records survive a restart.
	next := &Records{Save: r.Save}
	next.Load(stored)
	r = next
	old := first
	old.Starts, old.Nonce = 2, "y"
	report(old, true, 2)
	old.Trusted = true
	report(old, false, 3)
	fails = true
	again := old
	again.Starts, again.Nonce = 3, "z"
	if _, err := r.Record(again); err == nil {
		t.Fatal("a start that could not be written down was let in")
	}
	fails = false
	report(again, false, 4) // the retry saves it
	if err := r.Retain(nil); err != nil || len(stored) != 0 {
		t.Fatalf("a server that is no member is remembered: %+v, %v", stored, err)
	}
}

func TestTraces(t *testing.T) {
	if runtime.GOOS != "linux" {
		slowtest.Unable(t, "file identities are read only on Linux")
	}
	dir := filepath.Join(t.TempDir(), "data")
	write := func(dir string) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "log"), []byte("x"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	traces := func(dir string) Traces {
		t.Helper()
		now, err := FileIdentities(dir, ".", "log", "not there")
		if err != nil {
			t.Fatal(err)
		}
		return now
	}
	write(dir)
	before := traces(dir)
	if len(before) != 2 {
		t.Fatalf("traces %v, want those of the directory and the log", before)
	}
	f, err := os.OpenFile(filepath.Join(dir, "log"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString("more")
	if err := errors.Join(err, f.Close(), os.Chmod(dir, 0o750), os.Rename(dir, dir+".moved")); err != nil {
		t.Fatal(err)
	}
	if moved := before.Moved(traces(dir + ".moved")); len(moved) > 0 {
		t.Errorf("written to, and renamed: %v has changed", moved)
	}
	write(dir) // both exist at once, so no inode is reused
	// Birth times come from a clock that ticks every few milliseconds.
	for born := before["log"].Born; born != 0 && traces(dir)["."].Born <= born; write(dir) {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	if moved := before.Moved(traces(dir)); !slices.Equal(moved, []string{".", "log"}) {
		t.Errorf("copied: %v has changed, want all", moved)
	}
	if moved := (Traces{"a": {Inode: 1}}).Moved(Traces{"a": {Inode: 2}}); len(moved) != 1 {
		t.Error("without times of birth another inode does not count")
	}
	if moved := (Traces{"a": {Inode: 1, Born: 5}}).Moved(Traces{"a": {Inode: 2, Born: 5}}); len(moved) != 0 {
		t.Error("another inode counts where the time of birth is the same")
	}
}

// A report that is rejected or cannot be saved must not erase the evidence against an older copy.
func TestFailedReportKeepsRecord(t *testing.T) {
	known := Report{Server: "n1@a", Starts: 3, Nonce: "x"}
	r := &Records{Save: func([]Report) error { return errors.New("the disk is full") }}
	r.Load([]Report{known})
	for _, starts := range []uint64{2, 4} {
		if rollback, err := r.Record(Report{Server: "n1@a", Starts: starts, Nonce: "y"}); rollback == nil && err == nil {
			t.Errorf("start %d was accepted, want a rollback or an error", starts)
		}
		if got, _ := r.Of("n1@a"); got != known {
			t.Errorf("after start %d: got the record %+v, want %+v", starts, got, known)
		}
	}
}
