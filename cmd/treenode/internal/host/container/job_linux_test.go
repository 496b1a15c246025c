package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

func TestContainerThatEndsDuringAShutdownIsTerminated(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=" + dir, "TREENODE_PART=1"}
	for _, c := range []struct {
		command      string
		code         int
		shuttingDown bool
	}{
		{"docker run img", 0, true},
		{"docker run img", 143, true},
		{"docker run img", 143, false},
		{"sh script", 0, true},
		{"sh script", 0, false},
	} {
		job := Job{Show: func([]string) {}, IsShuttingDown: func() bool { return c.shuttingDown }}
		run := func(process.Command, process.Control) (process.Result, error) {
			return process.Result{Cause: process.Exited, Code: c.code}, nil
		}
		got, err := job.Run(process.Command{Args: strings.Fields(c.command), Env: env}, process.Control{}, run)
		want := process.Result{Cause: process.Exited, Code: c.code, Terminated: c.shuttingDown}
		if got != want || err != nil {
			t.Errorf("%s: got %+v and the error %v, want %+v", c.command, got, err, want)
		}
	}
}
