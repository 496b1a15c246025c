package dispatch

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"golang.org/x/sys/unix"
)

// The waiter and all runs of a requeued job write to one file.
func TestEveryWriterAppendsToTheLog(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir) // without systemd-run, the job gets no scope from the user's manager
	log := Log(filepath.Join(dir, "log"))
	if err := os.WriteFile(string(log), []byte("unfinished line"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := log.Create(true); !errors.Is(err, os.ErrExist) {
		t.Errorf("got %v from an exclusive creation, want %v", err, os.ErrExist)
	}
	for run := range 2 {
		if err := errors.Join(log.Create(false), log.Printf("run %d", run)); err != nil {
			t.Fatal(err)
		}
		start := &Start{}
		start.Dir, start.Log, start.Args = []byte(dir), []byte(log), [][]byte{[]byte("print")}
		if r, err := launch(t.Context(), start, nil, nil); err != nil || r.Declined != nil {
			t.Fatalf("got the reply %+v and the error %v, want a started job", r, err)
		}
	}
	want := regexp.MustCompile(`^unfinished line\n(?s:.*)run 0\noutput\nerror\n(?s:.*)run 1\noutput\nerror\n`)
	if got, err := os.ReadFile(string(log)); err != nil || !want.Match(got) {
		t.Errorf("got the log %q and the error %v, want a match of %s", got, err, want)
	}
}

func TestMachineIsLeftOutIfItCannotWriteTheLog(t *testing.T) {
	const readOnly = "/proc/self" // even for root
	if unix.Access(readOnly, unix.W_OK) == nil {
		t.Skip("the kernel reports " + readOnly + " as writable")
	}
	for _, c := range []struct {
		log                 string
		createsLog, leftOut bool
	}{
		{readOnly, false, true},
		{readOnly + "/log", false, false}, // the waiter creates it
		{readOnly + "/log", true, true},
		{readOnly + "/new/logs/log", true, true},
		{t.TempDir() + "/new/logs/log", true, false},
		{os.DevNull, true, false},
	} {
		a := &access{Log: []byte(c.log)}
		if got := a.checkLog(c.createsLog); (got != "") != c.leftOut {
			t.Errorf("%s, createsLog=%t: got the problem %q, want a problem: %t", c.log, c.createsLog, got, c.leftOut)
		}
	}
}
