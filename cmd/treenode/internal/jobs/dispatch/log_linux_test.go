package dispatch

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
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
