package raftfix

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestQuietLogLevels(t *testing.T) {
	var out bytes.Buffer
	stopped := make(chan struct{})
	log := Quiet(hclog.New(&hclog.LoggerOptions{Output: &out, Level: hclog.Debug}), stopped).Named("raft").With("node", "n1")
	for _, c := range []struct {
		want, msg string
		err       error
	}{
		{"ERROR", "failed to take snapshot", errors.New("no space left on device")},
		{"DEBUG", "failed to take snapshot", errors.New("cannot take snapshot now, wait until the configuration entry at 3 has been applied (have applied 2)")},
		{"WARN", "failed to heartbeat to", errors.New("connection refused")},
		{"DEBUG", "failed to accept connection", &net.OpError{Err: net.ErrClosed}},
		{"ERROR", "failed to accept connection", errors.New("too many open files")},
		{"DEBUG", "failed to get log", fmt.Errorf("at 3: %w", raft.ErrLogNotFound)},
		{"ERROR", "failed to commit logs", errors.New("input/output error")},
		{"INFO", "peer has newer term, stopping replication", nil},
	} {
		out.Reset()
		log.Error(c.msg, "error", c.err)
		if !strings.Contains(out.String(), "["+c.want+"]") {
			t.Errorf("want %s: %s", c.want, out.String())
		}
	}
	close(stopped)
	out.Reset()
	log.Error("failed to commit logs", "error", errors.New("closed"))
	if !strings.Contains(out.String(), "[DEBUG]") {
		t.Errorf("after the stop: %s", out.String())
	}
}

// The library's messages are not a stable API, so check that they still exist.
func TestLibraryMessagesExist(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/raft").Output()
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no source in %q: %v", dir, err)
	}
	var source strings.Builder
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(b)
	}
	for _, text := range slices.Concat([]string{snapshotDeferredPrefix}, peerMessages, electionMessages, retryMessages) {
		if !strings.Contains(source.String(), `"`+text) {
			t.Errorf("hashicorp/raft has no text %q", text)
		}
	}
}

func TestLastingConditionIsLoggedAtStartAndEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		var mu sync.Mutex // a timer writes the end of a condition
		log := Quiet(hclog.New(&hclog.LoggerOptions{Output: &out, Mutex: &mu}), nil)
		want := func(starts, ends int) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if text := out.String(); strings.Count(text, "[WARN]") != starts || strings.Count(text, "has stopped repeating") != ends {
				t.Fatalf("got this log, want %d warnings and %d ends:\n%s", starts, ends, text)
			}
		}
		for i := range 300 {
			for _, peer := range []string{"n2", "n3"} {
				log.Error("failed to heartbeat to", "peer", peer, "error", fmt.Errorf("attempt %d", i))
			}
			time.Sleep(time.Second)
		}
		want(2, 0)
		time.Sleep(repeatPause)
		want(2, 2)
		log.Error("failed to heartbeat to", "peer", "n2")
		time.Sleep(repeatPause)
		want(3, 2)
	})
}
